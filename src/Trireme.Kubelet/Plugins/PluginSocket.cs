using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using Trireme.Component.Files;

namespace Trireme.Kubelet.Plugins;

/// <summary>Where a plugin listens. Each call has its own connection: calls are rare, and plugins restart.</summary>
internal sealed class PluginSocket(string path, TimeProvider time)
{
    /// <summary>Told whether each connection attempt succeeded.</summary>
    public Action<bool>? Reached { get; set; }

    /// <exception cref="DriverException">It failed, timed out or was cancelled.</exception>
    public async Task<T> CallAsync<T>(
        Func<GrpcChannel, CallOptions, AsyncUnaryCall<T>> call,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using var channel = CreateChannel();
        try
        {
            var deadline = (time.GetUtcNow() + timeout).UtcDateTime;
            using var answer = call(channel, new CallOptions(deadline: deadline, cancellationToken: cancellationToken));
            return await answer.ResponseAsync;
        }
        catch (RpcException e)
        {
            throw new DriverException(e);
        }
    }

    /// <summary>Reads a stream until the plugin ends it.</summary>
    /// <exception cref="DriverException">It failed or was cancelled.</exception>
    public async Task WatchAsync<T>(
        Func<GrpcChannel, CallOptions, AsyncServerStreamingCall<T>> call,
        Action<T> receive,
        CancellationToken cancellationToken
    )
    {
        using var channel = CreateChannel();
        try
        {
            using var stream = call(channel, new CallOptions(cancellationToken: cancellationToken));
            while (await stream.ResponseStream.MoveNext(cancellationToken))
            {
                receive(stream.ResponseStream.Current);
            }
        }
        catch (RpcException e)
        {
            throw new DriverException(e);
        }
    }

    private GrpcChannel CreateChannel()
    {
        var handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, stop) => ConnectAsync(stop) };
        return GrpcChannel.ForAddress("http://localhost", new() { HttpHandler = handler, DisposeHttpClient = true });
    }

    private async ValueTask<Stream> ConnectAsync(CancellationToken cancellationToken)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            // A socket address has 108 bytes, and the path may be longer here than where the plugin bound it.
            using var held = HeldFile.Open(path);
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(held.Path), cancellationToken);
            Reached?.Invoke(true);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            Reached?.Invoke(false);
            throw;
        }
    }
}
