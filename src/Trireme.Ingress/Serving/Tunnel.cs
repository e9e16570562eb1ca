using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Serving;

/// <summary>Relays the bytes of a connection to a backend. The route's metrics count it as one request.</summary>
internal static class Tunnel
{
    private const int MaxTries = 4;

    private static readonly TimeSpan s_afterClientClosed = TimeSpan.FromSeconds(30);

    public static async Task RunAsync(ConnectionContext client, Door door, Rule rule, TimeProvider time)
    {
        var began = time.GetTimestamp();
        var address = door.Trust.Problem is null ? (client.RemoteEndPoint as IPEndPoint)?.Address : null;
        var status =
            rule.Guard?.Allows(address) == false
                ? StatusCodes.Status403Forbidden
                : await ServeAsync(client, rule, time);
        rule.Meter.Count(status, time.GetElapsedTime(began));
    }

    private static async Task<int> ServeAsync(ConnectionContext client, Rule rule, TimeProvider time)
    {
        if (rule.Choose() is not { Upstream: { } upstream } backend)
        {
            return StatusCodes.Status503ServiceUnavailable;
        }

        try
        {
            await using var server = upstream.Enter() ? await ConnectAsync(upstream, backend.Tls, time) : null;
            if (server is null)
            {
                return StatusCodes.Status502BadGateway;
            }

            await RelayAsync(client, server, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return StatusCodes.Status200OK;
        }
        finally
        {
            upstream.Leave();
        }
    }

    private static async Task<Stream?> ConnectAsync(Upstream upstream, BackendTls? tls, TimeProvider time)
    {
        var target = upstream.Pick();
        for (var tries = 0; tries < MaxTries && target is not null; tries++)
        {
            try
            {
                var stream = await target.ConnectAsync(CancellationToken.None);
                return tls is null ? stream : await tls.HandshakeAsync(stream, null, time, CancellationToken.None);
            }
            catch (NotConnectedException)
            {
                target = upstream.Pick(target);
            }
        }

        return null;
    }

    private static async Task RelayAsync(ConnectionContext client, Stream server, TimeProvider time)
    {
        // The protocol inside may be idle for any time, so only TCP keepalives can find a client that has gone.
        if (client.Features.Get<IConnectionSocketFeature>()?.Socket is { } socket)
        {
            Target.SetPatience(socket, impatient: false);
        }

        using var stop = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
        using var closed = client.ConnectionClosed.Register(() => stop.CancelAfter(s_afterClientClosed));
        var upload = UploadAsync(client, server, stop.Token);
        await server
            .CopyToAsync(client.Transport.Output.AsStream(), 16 << 10, stop.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await stop.CancelAsync();
        await upload;
    }

    private static async Task UploadAsync(ConnectionContext client, Stream server, CancellationToken stop)
    {
        await client.Transport.Input.CopyToAsync(server, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (server is SslStream tls)
        {
            await tls.ShutdownAsync().WaitAsync(stop);
        }
        else
        {
            ((NetworkStream)server).Socket.Shutdown(SocketShutdown.Send);
        }
    }
}
