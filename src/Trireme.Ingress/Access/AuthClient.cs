using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;
using Trireme.Primitives;

namespace Trireme.Ingress.Access;

/// <summary>An open port of this replica, with the load balancer addresses that lead to it.</summary>
internal sealed record OwnPort(Door Door, IPAddress[] Addresses, int LocalPort, bool ServesIngresses);

/// <summary>
/// Sends the requests of <c>auth-url</c>. Every connection's address is checked just before it is dialed.
/// </summary>
internal sealed class AuthClient(
    IngressOptions options,
    ClusterView view,
    Upstreams upstreams,
    ILogger logger,
    TimeProvider time
)
{
    private const int MaxTries = 3;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan s_connectTimeout = TimeSpan.FromSeconds(5);
    private static readonly UriCreationOptions s_verbatim = new()
    {
        DangerousDisablePathAndQueryCanonicalization = true,
    };

    private readonly RateLimiter _reports = new(0.2, 10, time);

    public IReadOnlyList<OwnPort> OwnPorts { get; set; } = [];

    // Separate pools, so that a connection is reused only by requests that would have made the same one.
    private HttpMessageInvoker ToServices => field ??= NewInvoker(ConnectToEndpointAsync);

    private HttpMessageInvoker ToOwnHosts => field ??= NewInvoker(ConnectToOwnHostAsync);

    private HttpMessageInvoker ToOthers => field ??= NewInvoker(ConnectByNameAsync);

    /// <summary>The Service that a host name stands for. The node's resolver does not know those names.</summary>
    public NamespacedName? ServiceOf(string? host) =>
        host?.TrimEnd('.').Split('.', 3) is [var name, var space, var rest]
        && (rest == "svc" || rest == $"svc.{options.ClusterDomain}")
            ? new NamespacedName(space, name)
            : null;

    /// <summary>Returns null, and logs why, if there is no response.</summary>
    public async Task<HttpResponseMessage?> SendAsync(
        HttpRequestMessage request,
        AuthUrl url,
        Upstream? service,
        Exchange exchange,
        CancellationToken cancellationToken
    )
    {
        using var timeout = new CancellationTokenSource(s_timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            if (service is not null)
            {
                return await SendToServiceAsync(request, url, service, either.Token);
            }

            request.RequestUri = UriOf(url, url.Host ?? exchange.HostName.ToString(), url.Port);
            return await (url.Host is null ? ToOwnHosts : ToOthers).SendAsync(request, either.Token);
        }
        catch (Exception e)
            when (e is HttpRequestException or UriFormatException or ArgumentException or OperationCanceledException
                && !cancellationToken.IsCancellationRequested
            )
        {
            Report(
                exchange,
                e is OperationCanceledException ? "the server did not answer in time" : e.GetBaseException().Message
            );
            return null;
        }
    }

    public void Report(Exchange exchange, string reason)
    {
        if (_reports.TryAcquire())
        {
            logger.LogWarning("The auth-url of {Route} failed: {Reason}", exchange.Match?.Rule.Meter.Route, reason);
        }
    }

    private static HttpMessageInvoker NewInvoker(
        Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> connect
    )
    {
        var handler = Upstreams.NewHandler(connect);
        handler.PooledConnectionLifetime = TimeSpan.FromMinutes(1); // follows changes in DNS
        handler.PooledConnectionIdleTimeout = TimeSpan.FromSeconds(50); // the server may be far away
        return new HttpMessageInvoker(handler);
    }

    // The target always starts with a slash, so it cannot change the server.
    private static Uri UriOf(AuthUrl url, string host, int port) =>
        new(new UriBuilder(url.Scheme, host, port).Uri.GetLeftPart(UriPartial.Authority) + url.Target, in s_verbatim);

    private static bool IsHttps(SocketsHttpConnectionContext context) =>
        context.InitialRequestMessage.RequestUri!.Scheme == Uri.UriSchemeHttps;

    private async Task<HttpResponseMessage> SendToServiceAsync(
        HttpRequestMessage request,
        AuthUrl url,
        Upstream service,
        CancellationToken cancellationToken
    )
    {
        Target? target = null;
        for (var tries = 1; ; tries++)
        {
            target = service.Pick(target) ?? throw new HttpRequestException("the Service has no ready endpoint");
            request.RequestUri = UriOf(url, target.Address.Address.ToString(), target.Address.Port);
            target.Begin();
            try
            {
                return await ToServices.SendAsync(request, cancellationToken);
            }
            catch (HttpRequestException) when (tries < MaxTries)
            {
                // Another endpoint may answer.
            }
            finally
            {
                target.End();
            }
        }
    }

    private async ValueTask<Stream> ConnectToEndpointAsync(
        SocketsHttpConnectionContext context,
        CancellationToken cancellationToken
    )
    {
        Check(IPAddress.Parse(context.DnsEndPoint.Host));
        return await SecureAsync(
            await upstreams.ConnectAsync(context, cancellationToken),
            context,
            verifies: false,
            cancellationToken
        );
    }

    // The request's own host is served here, whether or not this node can resolve or reach its public address.
    private ValueTask<Stream> ConnectToOwnHostAsync(
        SocketsHttpConnectionContext context,
        CancellationToken cancellationToken
    )
    {
        var host = context.DnsEndPoint.Host;
        var own = OwnPorts
            .Where(port => port.ServesIngresses && port.Door.Port == context.DnsEndPoint.Port)
            .MaxBy(port => port.Door.Listeners.Find(host)?.Find(host)?.Length > 0);
        return own is null || (own.Door.IsTls && own.Door.CertificateFor(host) is null)
            ? ConnectByNameAsync(context, cancellationToken)
            : ConnectToSelfAsync(own, context, cancellationToken);
    }

    private async ValueTask<Stream> ConnectByNameAsync(
        SocketsHttpConnectionContext context,
        CancellationToken cancellationToken
    )
    {
        var (host, port) = (context.DnsEndPoint.Host, context.DnsEndPoint.Port);
        var failure = $"{host} has no address";
        var addresses = IPAddress.TryParse(host, out var literal)
            ? [literal]
            : await options.Resolve(host, cancellationToken);
        foreach (var address in addresses.Select(Networks.Canonical))
        {
            if (OwnPorts.FirstOrDefault(own => own.Door.Port == port && own.Addresses.Contains(address)) is { } self)
            {
                return await ConnectToSelfAsync(self, context, cancellationToken);
            }

            try
            {
                Check(address);
                return await SecureAsync(
                    await DialAsync(new(address, port), cancellationToken),
                    context,
                    verifies: true,
                    cancellationToken
                );
            }
            catch (Exception e) when (e is IOException or SocketException or TimeoutException)
            {
                failure = e.Message;
            }
        }

        throw new NotConnectedException(failure);
    }

    private async ValueTask<Stream> ConnectToSelfAsync(
        OwnPort own,
        SocketsHttpConnectionContext context,
        CancellationToken cancellationToken
    )
    {
        var stream = await DialAsync(new(options.NodeAddress, own.LocalPort), cancellationToken);
        if (own.Door.Trust.TcpProxies.Cover(((IPEndPoint)stream.Socket.LocalEndPoint!).Address))
        {
            await stream.WriteAsync("PROXY UNKNOWN\r\n"u8.ToArray(), cancellationToken);
        }

        return await SecureAsync(stream, context, verifies: false, cancellationToken);
    }

    private async ValueTask<Stream> SecureAsync(
        Stream stream,
        SocketsHttpConnectionContext context,
        bool verifies,
        CancellationToken cancellationToken
    )
    {
        var name = (context.InitialRequestMessage.Headers.Host ?? "").Trim('[', ']', '.');
        var tls = new BackendTls(name) { Names = verifies ? name : null };
        return IsHttps(context) ? await tls.HandshakeAsync(stream, null, time, cancellationToken) : stream;
    }

    private async Task<NetworkStream> DialAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        address = options.Locate(address);
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket
                .ConnectAsync(address, cancellationToken)
                .AsTask()
                .WaitAsync(s_connectTimeout, time, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private void Check(IPAddress address)
    {
        var own = NetworkDevice
            .AllAddresses()
            .Select(local => local.Address)
            .Concat([options.NodeAddress, options.VirtualIP ?? options.NodeAddress]);
        var refusal = view.Nodes is { IsWatched: true, IsKnown: true }
            ? AuthAddresses.Refusal(address, own, view.Nodes.All, view.Services.All)
            : "the addresses of the nodes are not known yet";
        if (refusal is not null)
        {
            throw new NotConnectedException(refusal);
        }
    }
}
