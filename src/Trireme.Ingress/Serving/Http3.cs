using System.Net.Security;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Trireme.Ingress.Serving;

/// <summary>What Kestrel tells of HTTP/1.1 and HTTP/2, and not of HTTP/3.</summary>
internal static class Http3
{
    /// <summary>Answers a handshake of QUIC with a certificate, and notes the name that was asked for.</summary>
    public static SslServerAuthenticationOptions Greet(TlsHandshakeCallbackContext hello, SslServerAuthenticationOptions tls)
    {
        hello.Connection.Features.Set(new AskedName(hello.ClientHelloInfo.ServerName ?? ""));
        return new() { ServerCertificateContext = tls.ServerCertificateContext, ApplicationProtocols = [SslApplicationProtocol.Http3] };
    }

    /// <summary>The name in the handshake of a request's connection, in whichever version; null without TLS.</summary>
    public static string? ServerNameOf(HttpContext http) => http.Features.Get<AskedName>()?.Name ?? http.Features.Get<ITlsHandshakeFeature>()?.HostName;

    /// <summary>Headers do not say whether a body follows. Of a GET or HEAD the end is waited for, or it would be passed on with an empty body in chunks, and never be tried again.</summary>
    /// <returns>Whether there is a body.</returns>
    public static async Task<bool> AwaitBodyAsync(HttpContext http, CancellationToken cancellationToken)
    {
        var first = await http.Request.BodyReader.ReadAsync(cancellationToken);
        var hasBody = !first.IsCompleted || !first.Buffer.IsEmpty;
        if (!hasBody)
        {
            http.Features.Set<IHttpRequestBodyDetectionFeature>(new NoBody());
        }

        http.Request.BodyReader.AdvanceTo(first.Buffer.Start);
        return hasBody;
    }

    /// <summary>Whether <see cref="AwaitBodyAsync"/> is due.</summary>
    public static bool MayBeEmpty(HttpRequest request) =>
        HttpProtocol.IsHttp3(request.Protocol) && request.ContentLength is null && (HttpMethods.IsGet(request.Method) || HttpMethods.IsHead(request.Method));

    private sealed record AskedName(string Name);

    private sealed class NoBody : IHttpRequestBodyDetectionFeature
    {
        public bool CanHaveBody => false;
    }
}
