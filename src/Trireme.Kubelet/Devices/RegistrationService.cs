using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;
using Trireme.Component.Files;
using Trireme.Kubelet.Devices.Wire;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Plugins;

namespace Trireme.Kubelet.Devices;

/// <summary>Serves <c>device-plugins/kubelet.sock</c>, where most device plugins register.</summary>
internal sealed class RegistrationService(string directory, DevicePluginRegistry registry, TimeProvider time)
    : Registration.RegistrationBase
{
    private static readonly TimeSpan s_connectTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_connectPause = TimeSpan.FromMilliseconds(200);

    private readonly Lock _lock = new();
    private readonly List<Task> _sessions = [];
    private CancellationToken _stopping;

    public async Task RunAsync(ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        _stopping = cancellationToken;

        // Plugins register again when their own socket disappears, or when the kubelet's is recreated.
        foreach (var socket in Directory.GetFiles(directory).Where(path => Linux.KindOf(path) == FileKind.Socket))
        {
            try
            {
                File.Delete(socket);
            }
            catch (IOException)
            {
                // The kubelet must run to report a read-only disk. The socket server logs the error and retries.
            }
        }

        await SocketServer.RunAsync(
            Path.Combine(directory, "kubelet.sock"),
            this,
            server => server.MapGrpcService<RegistrationService>(),
            time,
            loggers,
            cancellationToken
        );
        Task sessions;
        lock (_lock)
        {
            sessions = Task.WhenAll(_sessions);
        }

        await sessions.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public override async Task<Empty> Register(RegisterRequest request, ServerCallContext context)
    {
        try
        {
            var session = await ConnectAsync(OfferOf(request), context.CancellationToken);
            lock (_lock)
            {
                _sessions.RemoveAll(task => task.IsCompleted);
                _sessions.Add(session(_stopping));
            }

            return new();
        }
        catch (IOException e)
        {
            throw new RpcException(new(StatusCode.FailedPrecondition, DriverException.Shorten(e.Message)));
        }
    }

    private PluginOffer OfferOf(RegisterRequest request)
    {
        var endpoint = request.Endpoint;
        if (
            endpoint.Length == 0
            || endpoint.Split('/').Contains("..")
            || endpoint.Contains('\0', StringComparison.Ordinal)
        )
        {
            throw new IOException("the endpoint must name a socket in the device-plugins directory");
        }

        var socket = new PluginSocket(Path.Join(directory, endpoint), time);
        return new(request.ResourceName, [request.Version], endpoint, socket, time.GetUtcNow().UtcDateTime);
    }

    private async Task<PluginSession> ConnectAsync(PluginOffer offer, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        var isListening = true;
        offer.Socket.Reached = reached => isListening = reached;
        while (true)
        {
            try
            {
                return await registry.AcceptAsync(offer, cancellationToken);
            }
            catch (IOException) when (!isListening && time.GetElapsedTime(started) < s_connectTimeout)
            {
                // A plugin may register while its server is still starting.
                await Task.Delay(s_connectPause, time, cancellationToken);
            }
        }
    }
}
