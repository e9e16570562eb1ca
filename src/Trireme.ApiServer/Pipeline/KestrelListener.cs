using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using Trireme.Component.Lifetime;
using Yarp.ReverseProxy.Forwarder;

namespace Trireme.ApiServer.Pipeline;

/// <summary>Requests from the network, taken as <see cref="ServerListener"/> says.</summary>
internal sealed class KestrelListener : IListener
{
    private readonly HaltWatch _halts;
    private readonly HaltedConnections _halted;
    private readonly WebApplication _app;

    public KestrelListener(ApiServerOptions options, CertificateFiles certificate, ILoggerFactory loggers, TimeProvider time)
    {
        _halts = new HaltWatch(time);
        _halted = new HaltedConnections(_halts);
        var logger = loggers.CreateLogger<KestrelListener>();
        _halts.Resumed += () => logger.LogWarning("The process was stopped for over 2 s: closing its connections, whose requests may be stale");
        var builder = Listening.CreateBuilder(loggers, time);
        builder.Services.AddHttpForwarder();
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = Timeout.InfiniteTimeSpan);
        builder.WebHost.UseInlineScheduling().ConfigureKestrel(kestrel => ServerListener.Configure(kestrel, options, certificate, _halted, time));
        _app = builder.Build();
    }

    public IHttpForwarder Forwarder => _app.Services.GetRequiredService<IHttpForwarder>();

    public ArrivalGate Arrivals { get; init; } = new();

    public async Task<int> StartAsync(RequestDelegate pipeline, CancellationToken cancellationToken)
    {
        _app.Run(async http =>
        {
            await Arrivals.EnterAsync(http.Connection.Id);
            if (!http.RequestAborted.IsCancellationRequested)
            {
                await pipeline(http);
            }
        });
        await _app.ListenAsync(cancellationToken);
        var address = _app.Services.GetRequiredService<IServer>().Features.Get<IServerAddressesFeature>()!.Addresses.First();
        return new Uri(address.Replace("[::]", "localhost", StringComparison.Ordinal)).Port;
    }

    public Task StopAsync(CancellationToken grace) => _app.StopAsync(grace);

    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        _halted.Dispose();
        _halts.Dispose();
    }
}
