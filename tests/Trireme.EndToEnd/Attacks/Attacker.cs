using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;

namespace Trireme.EndToEnd.Attacks;

/// <summary>Somebody who sends what he likes, with what he really has.</summary>
internal sealed class Attacker : IDisposable
{
    private readonly HttpClient _http;

    private Attacker(Uri server, X509Certificate2? certificate, string? token)
    {
        var handler = new SocketsHttpHandler { AllowAutoRedirect = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, _, _, _) => true; // he does not care who answers
        if (certificate is not null)
        {
            handler.SslOptions.ClientCertificates = [certificate];
            handler.SslOptions.LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate;
        }

        _http = new HttpClient(handler) { BaseAddress = server, Timeout = TimeSpan.FromSeconds(30) };
        if (token is not null)
        {
            _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", token);
        }
    }

    /// <summary>A network address and nothing else.</summary>
    public static Attacker Stranger(Uri server) => new(server, null, null);

    /// <summary>A client certificate.</summary>
    public static Attacker With(Uri server, X509Certificate2 certificate) => new(server, certificate, null);

    /// <summary>A bearer token.</summary>
    public static Attacker With(Uri server, string token) => new(server, null, token);

    /// <summary>The disk of a machine: the credentials of its node.</summary>
    public static Attacker Node(Uri server, LabMachineFiles machine) =>
        new(server, X509Certificate2.CreateFromPemFile(machine["pki/kubelet-client.crt"], machine["pki/kubelet-client.key"]), null);

    public async Task<Answer> SendAsync(HttpMethod method, string path, string? body = null, string contentType = "application/json")
    {
        using var request = new HttpRequestMessage(method, path);
        if (body is not null)
        {
            request.Content = new StringContent(body, Encoding.UTF8, contentType);
        }

        using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseContentRead);
        return new Answer($"{method} {path}", response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    public Task<Answer> GetAsync(string path) => SendAsync(HttpMethod.Get, path);

    public Task<Answer> PostAsync(string path, string body) => SendAsync(HttpMethod.Post, path, body);

    public Task<Answer> PatchAsync(string path, string body) => SendAsync(HttpMethod.Patch, path, body, "application/merge-patch+json");

    /// <summary>Asks, and reads nothing of what comes.</summary>
    public Task<HttpResponseMessage> IgnoreAsync(string path) => _http.GetAsync(new Uri(path, UriKind.Relative), HttpCompletionOption.ResponseHeadersRead);

    public void Dispose() => _http.Dispose();
}

/// <summary>What came of it.</summary>
internal sealed record Answer(string Request, HttpStatusCode Status, string Body)
{
    /// <summary>He was told that he may not, or that it makes no sense; nothing was done.</summary>
    public void WasRefused() =>
        Assert.True(
            Status is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden or HttpStatusCode.BadRequest or HttpStatusCode.NotFound or HttpStatusCode.UnprocessableEntity or HttpStatusCode.MethodNotAllowed,
            $"{Request} was answered with {(int)Status}: {Body[..Math.Min(Body.Length, 500)]}");

    /// <summary>The request was well formed, and a guard refused it.</summary>
    public void WasForbidden() =>
        Assert.True(Status is HttpStatusCode.Forbidden, $"{Request} was answered with {(int)Status}: {Body[..Math.Min(Body.Length, 500)]}");

    public JsonElement Succeeded()
    {
        Assert.True((int)Status is >= 200 and < 300, $"{Request} was answered with {(int)Status}: {Body[..Math.Min(Body.Length, 500)]}");
        return JsonElement.Parse(Body);
    }
}

/// <summary>What a machine of the lab has on its disk.</summary>
internal sealed record LabMachineFiles(string Name, IPAddress Address, string DataDirectory)
{
    public string this[string file] => Path.Combine(DataDirectory, file);

    /// <summary>Its API server, past every balancer.</summary>
    public Uri ApiServer => new($"https://{Address}:6443");

    public Uri Port(string scheme, int port) => new($"{scheme}://{Address}:{port}");

    public static async Task<IReadOnlyList<LabMachineFiles>> AllAsync()
    {
        using var lab = await LabFixture.DescribeAsync();
        return [.. lab.RootElement.GetProperty("machines").EnumerateArray().Select(m => new LabMachineFiles(
            m.GetProperty("name").GetString()!, IPAddress.Parse(m.GetProperty("address").GetString()!), m.GetProperty("dataDir").GetString()!))];
    }
}
