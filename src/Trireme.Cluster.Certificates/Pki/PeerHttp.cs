using System.Net.Security;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.Cluster.Pki;

/// <summary>Makes clients for the TLS ports of other machines. They use no proxy, and their callers set deadlines.</summary>
public static class PeerHttp
{
    /// <param name="caFile">Verifies the other machine.</param>
    /// <param name="identity">The path of this machine's certificate and key, without the extension.</param>
    /// <param name="connectTimeout">Includes the handshake.</param>
    /// <param name="time">The clock.</param>
    public static HttpClient Create(string caFile, string identity, TimeSpan connectTimeout, TimeProvider time)
    {
        var pair = new CertificateFiles(identity + ".crt", identity + ".key", time, NullLogger.Instance).Current;
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            AllowAutoRedirect = false,
            ConnectTimeout = connectTimeout,

            // A server learns at once that its response is no longer wanted.
            MaxResponseDrainSize = 0,
            SslOptions = new SslClientAuthenticationOptions
            {
                ClientCertificateContext = SslStreamCertificateContext.Create(pair.Certificate, null, offline: true),
                CertificateChainPolicy = OfflineChain.Trusting(PemCertificates.Read(caFile, File.ReadAllText(caFile))),
                AllowTlsResume = false,
            },
        };
        return new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
    }
}
