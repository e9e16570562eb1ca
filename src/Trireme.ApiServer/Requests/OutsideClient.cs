using Trireme.Primitives;

namespace Trireme.ApiServer.Requests;

/// <summary>How servers that a configuration names are called: webhooks, and issuers of tokens.</summary>
internal static class OutsideClient
{
    private const int MaxAnswerBytes = 64 << 20;

    // Nobody disposes it: calls may be under way when a configuration changes, and its connections end when they are idle.
    public static HttpClient Trusting(string? authorities, Action<SocketsHttpHandler>? adjust = null)
    {
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            UseCookies = false,
            InitialHttp2StreamWindowSize = 1 << 20,
            AllowAutoRedirect = false,
            ConnectTimeout = TimeSpan.FromSeconds(30),
            PooledConnectionLifetime = TimeSpan.FromMinutes(5), // a busy connection would never follow a DNS change
            SslOptions = { CertificateChainPolicy = authorities is null or "" ? null : OfflineChain.Trusting(PemCertificates.Read("the CA bundle", authorities)) },
        };
        adjust?.Invoke(handler);
        return new(handler) { MaxResponseContentBufferSize = MaxAnswerBytes };
    }
}
