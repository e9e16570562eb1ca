using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using Trireme.Api.Models.Apiregistration.V1;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Primitives;

namespace Trireme.ApiServer.Aggregation;

/// <summary>This server as extension servers see it: they know it by a certificate, and believe its headers on who asks.</summary>
/// <remarks>https://kubernetes.io/docs/tasks/extend-kubernetes/configure-aggregation-layer/</remarks>
internal sealed class FrontProxy(RequestHeaderOptions names, CertificateFiles? certificate)
{
    private readonly string[] _believed = ["X-Remote-", .. names.UsernameHeaders, .. names.GroupHeaders, .. names.ExtraHeadersPrefix];

    /// <summary>Connections to the server of an APIService.</summary>
    /// <exception cref="ConfigurationException">Its caBundle holds no certificate.</exception>
    public HttpMessageInvoker Connect(APIServiceSpec spec)
    {
        var trust = spec.CaBundle is { Length: > 0 } bundle ? OfflineChain.Trusting(PemCertificates.Read("caBundle", Encoding.UTF8.GetString(bundle))) : OfflineChain.TrustingNone();
        var handler = spec.InsecureSkipTLSVerify ? ProxyTarget.CreateHandler() : KubeletTransport.PlainHandler();
        handler.SslOptions.CertificateChainPolicy = trust;
        handler.SslOptions.LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate?.Current.Certificate!;
        handler.RequestHeaderEncodingSelector = static (_, _) => Encoding.UTF8;

        // A connection keeps the certificate with which it began, and that is renewed.
        handler.PooledConnectionLifetime = TimeSpan.FromSeconds(10);
        handler.ConnectCallback = ConnectAsync;
        return new HttpMessageInvoker(new Rules($"{spec.Service?.Name}.{spec.Service?.Namespace}.svc", handler));
    }

    /// <summary>Says who asks, in place of whatever the client has said of that.</summary>
    /// <exception cref="FormatException">A name would arrive as another: it has a line break in it, or spaces around it.</exception>
    public void Introduce(HttpRequestHeaders headers, UserInfo user)
    {
        foreach (var claimed in headers.NonValidated.Select(h => h.Key).Where(h => _believed.Any(b => h.StartsWith(b, StringComparison.OrdinalIgnoreCase))).ToList())
        {
            headers.Remove(claimed);
        }

        Add(headers, names.UsernameHeaders[0], [user.Name]);
        Add(headers, names.GroupHeaders[0], user.Groups);
        foreach (var extra in user.Extra.GroupBy(e => e.Key, StringComparer.OrdinalIgnoreCase))
        {
            Add(headers, names.ExtraHeadersPrefix[0] + Uri.EscapeDataString(extra.Key), [.. extra.SelectMany(e => e.Value)]);
        }
    }

    // .NET joins the values of a header by commas, which servers take for one name. It has no way to a line for each but this.
    private static void Add(HttpRequestHeaders headers, string name, IReadOnlyList<string> values)
    {
        if (values.Any(v => v.Any(char.IsControl) || v.AsSpan().Trim(' ').Length != v.Length))
        {
            throw new FormatException($"invalid header field value for \"{name}\"");
        }

        headers.TryAddWithoutValidation(name, string.Join($"\r\n{name}: ", values));
    }

    // A watch would wait for ever on a machine that is off.
    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, 5);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, 1);
            await socket.ConnectAsync(context.DnsEndPoint, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>What holds for every request: the name that the server has to prove, the version of HTTP that has lines, and no redirections (CVE-2022-3172).</summary>
    private sealed class Rules(string host, HttpMessageHandler next) : DelegatingHandler(next)
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            (request.Headers.Host, request.Version, request.VersionPolicy) = (host, HttpVersion.Version11, HttpVersionPolicy.RequestVersionExact);
            var response = await base.SendAsync(request, cancellationToken);
            if ((int)response.StatusCode / 100 == 3 && response.Headers.NonValidated.Contains("Location"))
            {
                response.Dispose();
                throw new HttpRequestException("the backend attempted to redirect this request, which is not permitted");
            }

            return response;
        }
    }
}
