using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Pki;

namespace Trireme.Cluster.Tests;

/// <summary>Gives one answer over TLS at loopback, under a certificate of an authority.</summary>
internal sealed class TlsServer : IAsyncDisposable
{
    private readonly WebApplication _server;

    private TlsServer(WebApplication server) => _server = server;

    public Uri Url => new(_server.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses.Single());

    public static Task<TlsServer> StartAsync(CertificateAuthority authority, string path, string answer) =>
        ListenAsync(authority, server => server.MapGet(path, async (HttpContext context) => await context.Response.WriteAsync(answer)));

    /// <summary>Passes every request to a handler instead.</summary>
    public static Task<TlsServer> StartAsync(CertificateAuthority authority, RequestDelegate handler) => ListenAsync(authority, server => server.Run(handler));

    private static async Task<TlsServer> ListenAsync(CertificateAuthority authority, Action<WebApplication> route)
    {
        var certificate = authority.Issue(new CertificateSpec("kube-apiserver", CertificateUsage.Server) { Addresses = [IPAddress.Loopback] }).ToCertificate();
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseKestrelHttpsConfiguration();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, listen => listen.UseHttps(certificate)));
        var server = new TlsServer(builder.Build());
        route(server._server);
        await server._server.StartAsync(TestContext.Current.CancellationToken);
        return server;
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
