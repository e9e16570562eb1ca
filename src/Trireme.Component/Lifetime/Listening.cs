using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Trireme.Component.Lifetime;

/// <summary>Starts web servers.</summary>
public static class Listening
{
    /// <summary>Begins a server that is one part of a process: it logs where the process does, takes no signals, and can speak TLS.</summary>
    public static WebApplicationBuilder CreateBuilder(ILoggerFactory loggers, TimeProvider time)
    {
        // Any other builder reads settings from the environment and the current folder, and watches every folder below that.
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = "/" });
        builder.Services.AddSingleton(loggers);
        builder.Services.AddSingleton<IHostLifetime, NoLifetime>();
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().UsePausingSockets(loggers, time);
        return builder;
    }

    /// <summary>Makes a server pause, and not spin, while it cannot accept connections. It must come after whatever else sets up Kestrel's sockets: the last counts.</summary>
    public static IWebHostBuilder UsePausingSockets(this IWebHostBuilder host, ILoggerFactory loggers, TimeProvider time) => host.ConfigureServices(services =>
        services.AddSingleton<IConnectionListenerFactory>(built => new PausingTransport(built.GetRequiredService<IOptions<SocketTransportOptions>>(), loggers, time)));

    /// <summary>Has the pool thread that read a request handle it too, instead of waking another.</summary>
    /// <remarks>A handler that blocks delays only its own connection, unless socket completions are inline too.</remarks>
    public static IWebHostBuilder UseInlineScheduling(this IWebHostBuilder host) =>
        host.ConfigureServices(services => services.Configure<SocketTransportOptions>(sockets => sockets.UnsafePreferInlineScheduling = true));

    /// <summary>Starts a server; when this returns, it answers.</summary>
    /// <exception cref="AddressUnavailableException">One of its addresses cannot be had.</exception>
    public static async Task ListenAsync(this IHost server, CancellationToken cancellationToken)
    {
        try
        {
            await server.StartAsync(cancellationToken);
        }
        catch (IOException e) when (e.InnerException is AddressInUseException)
        {
            throw new AddressUnavailableException($"{e.Message.TrimEnd('.', ' ')}: stop the process that listens there, or choose another port", e);
        }
        catch (SocketException e)
        {
            throw new AddressUnavailableException($"Cannot listen on the address: {e.Message}: choose another address or port", e);
        }
    }
}
