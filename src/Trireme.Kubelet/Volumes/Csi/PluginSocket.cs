using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>Where a plugin listens. Each call has a connection of its own: calls are rare, and plugins are restarted.</summary>
internal sealed class PluginSocket(string path, TimeProvider time)
{
    /// <exception cref="DriverException">It failed, took longer than <paramref name="timeout"/>, or was cancelled.</exception>
    public async Task<T> CallAsync<T>(Func<GrpcChannel, CallOptions, AsyncUnaryCall<T>> call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, stop) => ConnectAsync(stop) };
        using var channel = GrpcChannel.ForAddress("http://localhost", new GrpcChannelOptions { HttpHandler = handler });
        try
        {
            using var answer = call(channel, new CallOptions(deadline: (time.GetUtcNow() + timeout).UtcDateTime, cancellationToken: cancellationToken));
            return await answer.ResponseAsync;
        }
        catch (RpcException e)
        {
            throw new DriverException(e);
        }
    }

    private async ValueTask<Stream> ConnectAsync(CancellationToken cancellationToken)
    {
        // The address of a socket has 108 bytes, and the path may be longer here than where the plugin bound it.
        using var held = HeldFile.Open(path);
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(held.Path), cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
