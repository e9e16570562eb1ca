using System.Net;
using System.Net.Security;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Trireme.ApiServer.Pipeline;

namespace Trireme.Testing;

/// <summary>The one port of a cluster, whichever of its servers run.</summary>
/// <remarks>
/// Not the listener of a real server: that takes a stop in the debugger for a halt of its machine, and ends all connections. Nor a host, which would read the settings and
/// the environment of the project under test.
/// </remarks>
internal sealed class FrontDoor : IHttpApplication<HttpContext>, IAsyncDisposable
{
    private static readonly Lazy<SslServerAuthenticationOptions> s_tls = new(() => new()
    {
        ServerCertificateContext = SslStreamCertificateContext.Create(Credentials.ServingCertificate(), null, offline: true),
        ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
    });

    private readonly WebApplication _services;
    private readonly IServer _kestrel;
    private readonly Server?[] _servers;
    private readonly Task _serving;
    private uint _turn;

    /// <param name="servers">Looked at for each request; null where one does not run.</param>
    /// <param name="serving">Their first start: requests wait until it has ended, well or not.</param>
    public FrontDoor(Server?[] servers, Task serving)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel =>
        {
            ServerListener.SetLimits(kestrel);
            kestrel.Limits.Http2.KeepAlivePingDelay = TimeSpan.MaxValue; // the client stands still with this process
            kestrel.Listen(IPAddress.Loopback, 0, listen => listen.UseHttps(new TlsHandshakeCallbackOptions { OnConnection = _ => ValueTask.FromResult(s_tls.Value) }));
        });
        (_servers, _serving, _services) = (servers, serving, builder.Build());
        _kestrel = _services.Services.GetRequiredService<IServer>();
    }

    /// <returns>Its address.</returns>
    public async Task<Uri> OpenAsync(CancellationToken cancellationToken)
    {
        await _kestrel.StartAsync(this, cancellationToken);
        return new Uri(_kestrel.Features.GetRequiredFeature<IServerAddressesFeature>().Addresses.First());
    }

    public HttpContext CreateContext(IFeatureCollection contextFeatures) => new DefaultHttpContext(contextFeatures);

    public Task ProcessRequestAsync(HttpContext context)
    {
        if (!_serving.IsCompleted)
        {
            return HoldAsync(context);
        }

        var turn = Interlocked.Increment(ref _turn);
        for (var i = 0u; i < _servers.Length; i++)
        {
            if (_servers[(turn + i) % _servers.Length]?.TryServe(context) is { } serving)
            {
                return serving;
            }
        }

        // As a balancer does that has nobody behind it.
        context.Abort();
        return Task.CompletedTask;
    }

    public void DisposeContext(HttpContext context, Exception? exception)
    {
        // Nothing is pooled.
    }

    public async ValueTask DisposeAsync()
    {
        await _kestrel.StopAsync(new CancellationToken(canceled: true));
        await _services.DisposeAsync();
    }

    private async Task HoldAsync(HttpContext context)
    {
        await _serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        await ProcessRequestAsync(context);
    }
}
