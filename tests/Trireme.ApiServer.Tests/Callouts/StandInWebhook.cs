using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Threading.Channels;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Trireme.Api.Documents;

namespace Trireme.ApiServer.Tests.Callouts;

/// <summary>A webhook for tokens, authorization or audit, which notes what it is sent and can fail as told.</summary>
internal sealed class StandInWebhook : IAsyncDisposable
{
    private readonly WebApplication _app;
    private readonly Channel<ApiNode> _arrivals = Channel.CreateUnbounded<ApiNode>();

    /// <param name="status">Gets the body, and gives the status of the answer in YAML.</param>
    public StandInWebhook(Func<ApiNode, string> status)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.UseHttps(OutsideServer.Serving, https =>
        {
            https.ClientCertificateMode = ClientCertificateMode.AllowCertificate;
            https.AllowAnyClientCertificate();
        })));
        _app = builder.Build();
        _app.Run(async http =>
        {
            using var reader = new StreamReader(http.Request.Body);
            var (body, code) = (ApiNode.Parse(await reader.ReadToEndAsync()), Code);
            Caller = (http.Request.Headers.Authorization.ToString(), http.Connection.ClientCertificate?.GetNameInfo(X509NameType.SimpleName, false));
            Asked.Enqueue(body);
            _arrivals.Writer.TryWrite(body);
            await Task.Delay(code == Silence ? Timeout.Infinite : 0, http.RequestAborted);
            http.Response.StatusCode = code;
            await http.Response.WriteAsync(new ApiObject { { "status", YamlDocuments.Parse(status(body)).Root } }.ToString());
        });
        _app.StartAsync().GetAwaiter().GetResult();
    }

    /// <summary>As <see cref="Code"/>: it never answers.</summary>
    public static int Silence => 0;

    public int Code { get; set; } = 200;

    public ConcurrentQueue<ApiNode> Asked { get; } = new();

    public (string Authorization, string? Certificate) Caller { get; private set; }

    public Task<ApiNode> NextAsync() => _arrivals.Reader.ReadAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(60));

    public string WriteKubeconfig(string path, string user = "{token: of-the-server}")
    {
        File.WriteAllText(path, $$$"""
            apiVersion: v1
            kind: Config
            current-context: c
            contexts: [{name: c, context: {cluster: hook, user: server}}]
            clusters: [{name: other, cluster: {server: 'https://other'}}, {name: hook, cluster: {server: '{{{_app.Urls.Single()}}}/hook', certificate-authority-data: {{{OutsideServer.Bundle}}} }}]
            users: [{name: server, user: {{{user}}} }]
            """);
        return path;
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();
}
