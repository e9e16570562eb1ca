using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Trireme.Proxy.Balancers;

/// <summary>What a balancer is told.</summary>
/// <param name="Status">200, 404 or 503.</param>
/// <param name="Json">The body.</param>
/// <param name="Weight">Endpoints on this node, for balancers that weigh; null leaves the header out.</param>
internal sealed record HealthAnswer(int Status, string Json, int? Weight = null);

/// <summary>A port that answers one HTTP request on each connection. There may be hundreds, and anybody may connect: so no web server, and bounds.</summary>
internal sealed class HealthListener : IAsyncDisposable
{
    /// <summary>With one more the oldest is closed: who connects and says nothing cannot keep a balancer out.</summary>
    public const int MaxConnections = 64;

    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(5);

    private readonly Socket _socket;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _accepting;

    /// <summary>Begins to listen.</summary>
    /// <param name="address">Null for all, of both families.</param>
    /// <param name="port">The port.</param>
    /// <param name="answer">The answer for a path.</param>
    /// <param name="time">Clock.</param>
    /// <exception cref="SocketException">The port cannot be had.</exception>
    public HealthListener(IPAddress? address, int port, Func<string, HealthAnswer> answer, TimeProvider time)
    {
        _socket = address is null ? new Socket(SocketType.Stream, ProtocolType.Tcp) : new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            _socket.Bind(new IPEndPoint(address ?? (_socket.AddressFamily == AddressFamily.InterNetwork ? IPAddress.Any : IPAddress.IPv6Any), port));
            _socket.Listen();
        }
        catch (SocketException)
        {
            _socket.Dispose();
            throw;
        }

        _accepting = AcceptAsync(answer, time, _stop.Token);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _socket.Dispose();
        _stop.Dispose();
    }

    private static async Task AnswerAsync(Socket client, Func<string, HealthAnswer> answer, TimeProvider time)
    {
        using var owned = client;
        using var late = new CancellationTokenSource(s_patience, time);
        try
        {
            var request = new byte[4096];
            var length = 0;
            while (request.AsSpan(0, length).IndexOf("\r\n\r\n"u8) < 0 && request.AsSpan(0, length).IndexOf("\n\n"u8) < 0)
            {
                var read = length == request.Length ? 0 : await client.ReceiveAsync(request.AsMemory(length), late.Token);
                if (read == 0)
                {
                    return;
                }

                length += read;
            }

            if (Encoding.ASCII.GetString(request, 0, length).Split(' ', 3) is [var method, var target, _])
            {
                var (status, json, weight) = answer(target.Split('?')[0]);
                var head = $"HTTP/1.1 {status} {status switch { 200 => "OK", 404 => "Not Found", _ => "Service Unavailable" }}\r\n"
                    + $"Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\nContent-Length: {Encoding.UTF8.GetByteCount(json)}\r\nConnection: close\r\n"
                    + (weight is null ? "" : $"X-Load-Balancing-Endpoint-Weight: {weight}\r\n");
                await client.SendAsync(Encoding.UTF8.GetBytes($"{head}\r\n{(method == "HEAD" ? "" : json)}"), late.Token);
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // He left, was too slow, or had to make room.
        }
    }

    private async Task AcceptAsync(Func<string, HealthAnswer> answer, TimeProvider time, CancellationToken cancellationToken)
    {
        var open = new List<(Socket Client, Task Answering)>();
        try
        {
            while (true)
            {
                try
                {
                    var client = await _socket.AcceptAsync(cancellationToken);
                    open.RemoveAll(o => o.Answering.IsCompleted);
                    if (open.Count >= MaxConnections)
                    {
                        open[0].Client.Dispose();
                        open.RemoveAt(0);
                    }

                    open.Add((client, AnswerAsync(client, answer, time)));
                }
                catch (SocketException)
                {
                    // Out of descriptors, or a client that left at once.
                    await Task.Delay(TimeSpan.FromMilliseconds(50), time, cancellationToken);
                }
            }
        }
        finally
        {
            open.ForEach(o => o.Client.Dispose());
            await Task.WhenAll(open.Select(o => o.Answering));
        }
    }
}
