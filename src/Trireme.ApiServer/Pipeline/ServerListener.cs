using System.Net.Security;
using System.Security.Authentication;
using System.Text;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.ApiServer.Pipeline;

/// <summary>How Kestrel listens: TLS with a certificate that is reloaded, client certificates asked for, HTTP/1.1 and HTTP/2, limits for watches.</summary>
internal static class ServerListener
{
    /// <summary>Watches of one client share a connection: a controller manager alone has dozens, a proxy in front of many users hundreds.</summary>
    private const int MaxStreamsPerConnection = 2000;

    private static readonly List<SslApplicationProtocol> s_protocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11];

    public static void Configure(KestrelServerOptions kestrel, ApiServerOptions options, CertificateFiles certificate, HaltedConnections halted, TimeProvider time)
    {
        SetLimits(kestrel);
        var tls = new TlsContexts(certificate);
        var handshakes = new CpuGate(Environment.ProcessorCount);
        foreach (var address in options.BindAddresses)
        {
            kestrel.Listen(address, options.SecurePort, listen =>
            {
                listen.Protocols = HttpProtocols.Http1AndHttp2;
                halted.Follow(listen);
                new LingeringClose(time).Around(listen, () => listen.UseHttps(new TlsHandshakeCallbackOptions
                {
                    HandshakeTimeout = TimeSpan.FromSeconds(10),
                    OnConnection = async handshake =>
                    {
                        // A handshake takes milliseconds of CPU before flow control can see it.
                        await handshakes.EnterAsync();
                        handshake.CancellationToken.ThrowIfCancellationRequested();
                        return tls.Current;
                    },
                }));
            });
        }
    }

    /// <summary>All but addresses and TLS.</summary>
    public static void SetLimits(KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;
        kestrel.AllowSynchronousIO = false;
        kestrel.ResponseHeaderEncodingSelector = static _ => Encoding.UTF8; // warnings name fields as the client wrote them
        kestrel.Limits.MaxConcurrentConnections = null;
        kestrel.Limits.MaxConcurrentUpgradedConnections = null;
        kestrel.Limits.MaxRequestBodySize = null;
        kestrel.Limits.MaxRequestHeadersTotalSize = 1 << 20;
        kestrel.Limits.Http2.MaxRequestHeaderFieldSize = 1 << 20; // a long token or selector must work as over HTTP/1.1
        kestrel.Limits.MaxRequestHeaderCount = 1000;
        kestrel.Limits.MaxRequestLineSize = 1 << 20; // the command of an exec is in the URL
        kestrel.Limits.KeepAliveTimeout = TimeSpan.FromMinutes(3);
        kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(32);

        // A watch may be silent for minutes and a client slow: neither is a reason to cut it off.
        kestrel.Limits.MinRequestBodyDataRate = null;
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.Http2.MaxStreamsPerConnection = MaxStreamsPerConnection;
        kestrel.Limits.Http2.KeepAlivePingDelay = TimeSpan.FromSeconds(30);
        kestrel.Limits.Http2.KeepAlivePingTimeout = TimeSpan.FromSeconds(15);
        kestrel.Limits.Http2.InitialConnectionWindowSize = 4 << 20;
        kestrel.Limits.Http2.InitialStreamWindowSize = 1 << 20;
    }

    /// <summary>The options of new handshakes, made once per certificate.</summary>
    private sealed class TlsContexts(CertificateFiles certificate)
    {
        private volatile Entry? _entry;

        public SslServerAuthenticationOptions Current
        {
            get
            {
                var pair = certificate.Current;
                var entry = _entry;
                if (entry is null || !ReferenceEquals(entry.Pair, pair))
                {
                    _entry = entry = new Entry(pair, Create(pair));
                }

                return entry.Options;
            }
        }

        private static SslServerAuthenticationOptions Create(CertificateWithChain pair) => new()
        {
            // With the machine's roots, .NET would end the chain at the first one and drop the cross-signed ones that older clients need.
            ServerCertificateContext = SslStreamCertificateContext.Create(
                pair.Certificate, pair.Chain, offline: true, SslCertificateTrust.CreateForX509Collection([pair.Certificate])),
            EnabledSslProtocols = SslProtocols.Tls12 | SslProtocols.Tls13,
            ApplicationProtocols = s_protocols,

            // Asked for, not demanded; whether it is any good is for authentication to say, with a 401 instead of a broken handshake.
            ClientCertificateRequired = true,
#pragma warning disable CA5359 // ClientCertificateAuthenticator verifies it against --client-ca-file.
            RemoteCertificateValidationCallback = static (_, _, _, _) => true,
#pragma warning restore CA5359
            CertificateChainPolicy = OfflineChain.TrustingNone(),
        };

        private sealed record Entry(CertificateWithChain Pair, SslServerAuthenticationOptions Options);
    }
}
