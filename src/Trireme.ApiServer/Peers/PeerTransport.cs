using System.Net;
using System.Net.Http.Headers;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Trireme.Api;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.ApiServer.Peers;

/// <summary>Connections to the other API servers. They know this one by the front proxy's certificate; it knows them by the cluster's authority and the API's name.</summary>
/// <remarks>Their addresses come from Leases, which others can write too: an address proves nothing.</remarks>
internal sealed class PeerTransport(CertificateFiles certificate, CertificateAuthorityFile authorities, Action<SocketsHttpHandler>? configure = null)
    : DelegatingHandler(Connections(certificate, authorities, configure))
{
    /// <summary>Marks a request that has been passed on once, as in Kubernetes.</summary>
    public const string ProxiedHeader = "X-Kubernetes-Peer-Proxied";

    private const string ServerName = "kubernetes.default.svc";

    /// <summary>What this server has put into the answer already.</summary>
    private static readonly string[] s_ownHeaders = ["Audit-Id", "Cache-Control", "X-Kubernetes-PF-FlowSchema-UID", "X-Kubernetes-PF-PriorityLevel-UID"];

    /// <summary>Says who asks, in place of whatever the client has said of that.</summary>
    public static void Introduce(HttpRequestHeaders headers, UserInfo user, string? auditId = null)
    {
        foreach (var (name, value) in ((string, string?)[])[(PeerIdentity.Header, PeerIdentity.Of(user)), (ProxiedHeader, "true"), ("Audit-ID", auditId)])
        {
            headers.Remove(name);
            if (value is not null)
            {
                headers.TryAddWithoutValidation(name, value);
            }
        }
    }

    /// <summary>Whether a failure came before the peer could act on the request.</summary>
    public static bool NothingWasDone(Exception? failure) =>
        failure is HttpRequestException { HttpRequestError: HttpRequestError.ConnectionError or HttpRequestError.SecureConnectionError or HttpRequestError.UserAuthenticationError }
            or OperationCanceledException { InnerException: TimeoutException };

    /// <inheritdoc/>
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        request.Headers.Host = ServerName;
        var response = await base.SendAsync(request, cancellationToken);
        if (response.StatusCode == HttpStatusCode.Unauthorized)
        {
            // Passed on, this would tell the client that its own credentials are no good.
            response.Dispose();
            throw new HttpRequestException(HttpRequestError.UserAuthenticationError, "the peer rejected this server's front-proxy certificate");
        }

        Array.ForEach(s_ownHeaders, name => response.Headers.Remove(name));
        return response;
    }

    private static SocketsHttpHandler Connections(CertificateFiles certificate, CertificateAuthorityFile authorities, Action<SocketsHttpHandler>? configure)
    {
        var handler = KubeletTransport.PlainHandler();
        handler.SslOptions.LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate.Current.Certificate;
        handler.SslOptions.CertificateChainPolicy = OfflineChain.TrustingNone();

        // A node's serving certificate is of the same authority and has the node's name, which may be any.
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, chain, errors) =>
            shown is X509Certificate2 peer
            && (errors & SslPolicyErrors.RemoteCertificateNameMismatch) == 0
            && !peer.Subject.Contains(WellKnownUsers.NodePrefix, StringComparison.Ordinal)
            && authorities.Verify(peer, chain?.ChainPolicy.ExtraStore, KeyPurpose.ServerAuth, out string _);
        handler.ResponseHeaderEncodingSelector = static (_, _) => System.Text.Encoding.UTF8; // warnings name fields as the client wrote them

        // A connection keeps the certificate with which it began, and that is renewed.
        handler.PooledConnectionLifetime = TimeSpan.FromSeconds(10);

        // A watch would wait for ever on a peer that hangs, or whose machine is off.
        (handler.KeepAlivePingPolicy, handler.KeepAlivePingDelay, handler.KeepAlivePingTimeout) = (HttpKeepAlivePingPolicy.WithActiveRequests, TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(5));
        configure?.Invoke(handler);
        return handler;
    }
}
