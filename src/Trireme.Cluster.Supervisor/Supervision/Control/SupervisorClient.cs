using System.Net.Sockets;
using System.Text.Json;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Control;

/// <summary>Talks to a machine's supervisor over its control socket.</summary>
public sealed class SupervisorClient(MachineDirectory directory)
{
    /// <summary>For a request that only reads. The kernel accepts connections for a supervisor that hangs.</summary>
    internal TimeSpan ListTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Sends one request.</summary>
    /// <exception cref="SupervisorUnavailableException">No supervisor answers on this machine.</exception>
    public async Task<SupervisorResponse> SendAsync(SupervisorRequest request, CancellationToken cancellationToken)
    {
        // Other requests may wait for components to drain and stop.
        var timeout = request.Verb == "list" ? ListTimeout : TimeSpan.FromMinutes(10);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(timeout);
        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(directory.SupervisorSocket), deadline.Token);
            using var stream = new NetworkStream(socket);
            var bytes = JsonSerializer.SerializeToUtf8Bytes(request, SupervisorJson.Default.SupervisorRequest);
            await stream.WriteAsync((byte[])[.. bytes, (byte)'\n'], deadline.Token);
            using var reader = new StreamReader(stream);
            var line = await reader.ReadLineAsync(deadline.Token) ?? throw new IOException("The supervisor closed the connection");
            return JsonSerializer.Deserialize(line, SupervisorJson.Default.SupervisorResponse) ?? new SupervisorResponse();
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new SupervisorUnavailableException(
                $"The supervisor at {directory.SupervisorSocket} did not respond within {timeout.TotalSeconds:0} s", e);
        }
        catch (Exception e) when (e is SocketException or IOException or JsonException)
        {
            throw new SupervisorUnavailableException($"Cannot connect to the supervisor at {directory.SupervisorSocket}: {e.Message}", e);
        }
    }
}

/// <summary>The machine's supervisor does not run or does not answer.</summary>
public sealed class SupervisorUnavailableException(string message, Exception? inner = null) : ExpectedException(message, inner);
