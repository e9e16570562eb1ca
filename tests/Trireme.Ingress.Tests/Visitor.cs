using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;

namespace Trireme.Ingress.Tests;

/// <summary>A client of one port, whatever host it names.</summary>
internal sealed class Visitor(int port, bool isTls, SslStreamCertificateContext? certificate = null, string preamble = "") : IAsyncDisposable
{
    public int Port => port;

    public HttpClient Client { get; } = new(new SocketsHttpHandler
    {
        UseProxy = false,
        UseCookies = false,
        MaxResponseHeadersLength = 128,
        AllowAutoRedirect = false,
        SslOptions = { RemoteCertificateValidationCallback = (_, _, _, _) => true, ClientCertificateContext = certificate },
        ConnectCallback = async (_, _) => await ConnectAsync(port, preamble),
    });

    /// <summary>The answer's text if its status is 200, else the status.</summary>
    /// <param name="target"><c>[METHOD ][HOST]/PATH</c>, sent as it stands.</param>
    /// <param name="headers"><c>NAME: VALUE</c>.</param>
    public async Task<string> AskAsync(string target, params string[] headers)
    {
        using var answer = await SendAsync(target, null, false, headers);
        return answer.StatusCode == HttpStatusCode.OK ? await answer.Content.ReadAsStringAsync() : $"{(int)answer.StatusCode}";
    }

    /// <summary>The same, of a 200 only who has answered.</summary>
    public async Task<string> WhoAsync(string target, params string[] headers) => (await AskAsync(target, headers)).Split(' ')[0];

    public Task<HttpResponseMessage> SendAsync(string target, string? body = null, bool http2 = false, params string[] headers)
    {
        var (method, rest) = target.Split(' ') is [var first, var second] ? (first, second) : ("GET", target);
        var url = $"{(isTls ? "https" : "http")}://{(rest[0] == '/' ? "example.com" : "")}{rest}";
        var request = new HttpRequestMessage(new HttpMethod(method), new Uri(url, new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }))
        {
            Version = http2 ? HttpVersion.Version20 : HttpVersion.Version11,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = body is null ? null : new ByteArrayContent(Encoding.UTF8.GetBytes(body)),
        };
        foreach (var header in headers.Select(h => h.Split(": ")))
        {
            Assert.True(request.Headers.TryAddWithoutValidation(header[0], header[1]) || request.Content!.Headers.TryAddWithoutValidation(header[0], header[1]));
        }

        return Client.SendAsync(request, Rig.Token);
    }

    /// <summary>The subject of the certificate that a new connection is shown, or <c>refused</c>. With a host, the status of a request for that instead.</summary>
    public async Task<string> HandshakeAsync(string name, string? host = null)
    {
        await using var tls = new SslStream(await ConnectAsync(port, preamble), false, (_, _, _, _) => true);
        try
        {
            await tls.AuthenticateAsClientAsync(name);
        }
        catch (Exception e) when (e is AuthenticationException or IOException)
        {
            return "refused";
        }

        if (host is null)
        {
            return tls.RemoteCertificate!.Subject["CN=".Length..];
        }

        await tls.WriteAsync(Encoding.ASCII.GetBytes($"GET / HTTP/1.1\r\nHost: {host}\r\n\r\n"));
        return (await new StreamReader(tls).ReadLineAsync())!.Split(' ')[1];
    }

    public ValueTask DisposeAsync()
    {
        Client.Dispose();
        return ValueTask.CompletedTask;
    }

    private static async Task<Stream> ConnectAsync(int port, string preamble)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, port);
        await socket.SendAsync(Encoding.ASCII.GetBytes(preamble));
        return new NetworkStream(socket, ownsSocket: true);
    }
}

internal static class Answers
{
    public static string? Header(this HttpResponseMessage answer, string name) => answer.Headers.NonValidated.TryGetValues(name, out var values) ? string.Join('|', values) : null;
}
