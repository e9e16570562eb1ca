using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Documents;

namespace Trireme.ApiServer.Tests;

/// <summary>Somebody's HTTPS server on loopback that the API server calls: a webhook, a provider of identities.</summary>
internal sealed class OutsideServer : IAsyncDisposable
{
    private static readonly X509Certificate2 s_certificate = Certificate();
    private readonly WebApplication _app;

    /// <summary><paramref name="answer"/> gets the path and the body.</summary>
    public OutsideServer(Func<string, ApiNode?, string> answer)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.UseHttps(s_certificate)));
        _app = builder.Build();
        _app.Run(async http =>
        {
            if (http.Request.Query["redirect"] is [{ } target])
            {
                http.Response.Redirect(target);
                return;
            }

            using var body = new StreamReader(http.Request.Body);
            await http.Response.WriteAsync(answer(http.Request.Path, await body.ReadToEndAsync() is [_, ..] json ? ApiNode.Parse(json) : null));
        });
        _app.StartAsync().GetAwaiter().GetResult();
    }

    public static X509Certificate2 Serving => s_certificate;

    public static string Authority { get; } = s_certificate.ExportCertificatePem();

    public static string Bundle { get; } = Convert.ToBase64String(Encoding.UTF8.GetBytes(Authority));

    public string Url => field ??= _app.Urls.Single();

    /// <summary>Answers reviews: <paramref name="respond"/> gets the path and the request, and gives the response in YAML.</summary>
    public static OutsideServer Reviewing(Func<string, ApiNode, string> respond) => new((path, review) =>
    {
        var response = YamlDocuments.Parse(respond(path, review!["request"]!)).Root;
        response["uid"] = review.Find("request", "uid");
        review.AsObject()!["response"] = response;
        return review.ToString();
    });

    public string ClientConfig(string path = "") => $"{{url: '{Url}{path}', caBundle: {Bundle}}}";

    public Task StopAsync() => _app.StopAsync();

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private static X509Certificate2 Certificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (request, names) = (new CertificateRequest("CN=outside", key, HashAlgorithmName.SHA256), new SubjectAlternativeNameBuilder());
        names.AddIpAddress(IPAddress.Loopback);
        names.AddDnsName("hook.default.svc");
        request.CertificateExtensions.Add(names.Build());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddDays(1));
    }
}
