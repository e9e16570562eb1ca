using System.Net.Quic;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Abstractions;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Trireme.Component.Lifetime;

namespace Trireme.Ingress.Serving;

/// <summary>Kestrel on one port, without the host around it: no scope, activity or log entry is made for a request. Ports come and go, and each drains by itself.</summary>
internal sealed class WebServer : IHttpApplication<HttpContext>
{
    private readonly WebApplication _services;
    private readonly IServer _server;
    private readonly RequestDelegate _answer;

    private WebServer(WebApplication services, RequestDelegate answer) => (_services, _server, _answer) = (services, services.Services.GetRequiredService<IServer>(), answer);

    /// <summary>Whether the machine has libmsquic.</summary>
    public static bool HasHttp3 => QuicListener.IsSupported;

    /// <exception cref="IOException">The port is taken.</exception>
    /// <exception cref="System.Net.Sockets.SocketException">The address is not the machine's.</exception>
    public static async Task<WebServer> StartAsync(
        Action<KestrelServerOptions> configure, bool withHttp3, RequestDelegate answer, ILoggerFactory loggers, TimeProvider time, CancellationToken cancellationToken,
        ConnectionHandover? handover = null)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddSingleton(loggers);
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel => kestrel.AddServerHeader = false).ConfigureKestrel(configure);

        // Strangers choose how many connections there are: each may have a sixteenth of Kestrel's megabyte unread.
        builder.WebHost.UseSockets(sockets => (sockets.MaxReadBufferSize, sockets.CreateBoundListenSocket) = (64 << 10, handover is null ? sockets.CreateBoundListenSocket : handover.Listen))
            .UseInlineScheduling().UsePausingSockets(loggers, time);

        // Saves a system call for each request, and costs an idle connection 4 KiB.
        builder.WebHost.UseSockets(sockets => sockets.WaitForDataBeforeAllocatingBuffer = false);
        if (withHttp3)
        {
            builder.WebHost.UseQuic();
        }

        var server = new WebServer(builder.Build(), answer);
        try
        {
            await server._server.StartAsync(server, cancellationToken);
            return server;
        }
        catch
        {
            await server._services.DisposeAsync();
            throw;
        }
    }

    /// <summary>Takes no more connections, and lets requests end until the token is cancelled.</summary>
    public async Task StopAsync(CancellationToken patience)
    {
        await _server.StopAsync(patience);
        await _services.DisposeAsync();
    }

    HttpContext IHttpApplication<HttpContext>.CreateContext(IFeatureCollection contextFeatures)
    {
        if (contextFeatures is not IHostContextContainer<HttpContext> container)
        {
            return new DefaultHttpContext(contextFeatures);
        }

        // One for all requests of a connection.
        (container.HostContext as DefaultHttpContext)?.Initialize(contextFeatures);
        return container.HostContext ??= new DefaultHttpContext(contextFeatures);
    }

    Task IHttpApplication<HttpContext>.ProcessRequestAsync(HttpContext context) => _answer(context);

    void IHttpApplication<HttpContext>.DisposeContext(HttpContext context, Exception? exception) => ((DefaultHttpContext)context).Uninitialize();
}
