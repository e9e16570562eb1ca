using Microsoft.Extensions.Logging;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Component.Metrics;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.ApiServer.Peers;

/// <summary>The parts by which API servers that serve different resources stand in for each other, put together.</summary>
internal sealed class PeerProxy : IDisposable
{
    private readonly IResourceRegistry _registry;
    private readonly TimeProvider _time;
    private readonly HttpMessageInvoker _connections;

    private PeerProxy(RequestHeaderOptions proxies, CertificateFiles certificate, CertificateAuthorityFile cluster, IResourceRegistry registry, TimeProvider time, ILoggerFactory loggers)
    {
        (_registry, _time) = (registry, time);
        var authorities = new CertificateAuthorityFile(proxies.ClientCaFile, time, loggers.CreateLogger<CertificateAuthorityFile>());
        Identity = new PeerIdentity(new ClientCertificateAuthenticator(authorities, time), proxies.AllowedNames);
        _connections = new HttpMessageInvoker(new PeerTransport(certificate, cluster));
        Readiness = new PeerReadiness(certificate, cluster, time);
        Directory = new PeerDirectory(registry, _connections, time, loggers.CreateLogger<PeerDirectory>());
    }

    /// <summary>Knows for whom a peer asks.</summary>
    public PeerIdentity Identity { get; }

    /// <summary>Asks a peer whether it is ready.</summary>
    public PeerReadiness Readiness { get; }

    /// <summary>Knows who serves what.</summary>
    public PeerDirectory Directory { get; }

    /// <summary>Null for a server that is not announced or lacks one of the certificates: it neither passes requests on nor takes any.</summary>
    public static PeerProxy? Create(
        ApiServerOptions options, CertificateFiles? certificate, CertificateAuthorityFile? cluster, IResourceRegistry registry, TimeProvider time, ILoggerFactory loggers) =>
        options is { AdvertiseAddress: not null, RequestHeader: { } proxies } && certificate is not null && cluster is not null ? new(proxies, certificate, cluster, registry, time, loggers) : null;

    /// <summary>The stage before <paramref name="next"/>.</summary>
    public RequestHandler Before(RequestHandler next, IHttpForwarder forwarder, MetricsRegistry metrics) =>
        new PeerProxyStage(Directory, _registry, _connections, forwarder, metrics, _time, next).InvokeAsync;

    /// <inheritdoc/>
    public void Dispose()
    {
        _connections.Dispose();
        Readiness.Dispose();
    }
}
