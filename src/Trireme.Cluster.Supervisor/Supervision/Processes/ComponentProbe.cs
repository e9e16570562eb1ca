using System.Net;
using System.Net.Sockets;
using Trireme.Ceph;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>Waits for a sign of life from a component. Any answer counts, so a lost API or etcd changes nothing.</summary>
/// <remarks>False means no connection, which proves nothing: it may be starting, or have closed its port.</remarks>
internal static class ComponentProbe
{
    private static readonly TimeSpan s_connectTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Half-closes a connection. The server needs its thread pool to close the other half.</summary>
    public static async Task<bool> PortAsync(int port, TimeProvider time, CancellationToken cancellationToken)
    {
        using var deadline = new CancellationTokenSource(s_connectTimeout, time);
        try
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(IPAddress.Loopback, port, deadline.Token);
            socket.Shutdown(SocketShutdown.Send);
            await socket.ReceiveAsync(new byte[1].AsMemory(), cancellationToken);
            return true;
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Asks a Ceph daemon for its status, which needs its main lock but no other daemon.</summary>
    public static async Task<bool> CephAsync(string socketPath, string command, CancellationToken cancellationToken)
    {
        try
        {
            await AdminSocket.RunAsync(socketPath, new(command), Timeout.InfiniteTimeSpan, cancellationToken);
            return true;
        }
        catch (Exception e) when (e is SocketException or IOException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Calls the CRI method that the kubelet's readiness depends on.</summary>
    public static async Task<bool> RuntimeAsync(string socketPath, CancellationToken cancellationToken)
    {
        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(socketPath), cancellationToken);
            await using var stream = new NetworkStream(socket);
            using var http = new HttpMessageInvoker(
                new SocketsHttpHandler
                {
                    UseProxy = false,
                    ConnectCallback = (_, _) => ValueTask.FromResult<Stream>(stream),
                }
            );
            using var request = new HttpRequestMessage(
                HttpMethod.Post,
                "http://localhost/runtime.v1.RuntimeService/Status"
            )
            {
                Version = HttpVersion.Version20,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,

                // The gRPC frame of an empty message.
                Content = new ByteArrayContent(new byte[5]) { Headers = { ContentType = new("application/grpc") } },
            };
            using var response = await http.SendAsync(request, cancellationToken);
            return true;
        }
        catch (Exception e)
            when (e is SocketException or IOException or HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }
}
