using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Proxy.LoadBalancing;

namespace Trireme.Proxy;

/// <summary>The proxy process: services, routes and pod network of one node.</summary>
public static class ProxyHost
{
    /// <summary>Runs until cancelled. What is in force then stays in force: services outlive the proxy.</summary>
    /// <param name="options">How to run.</param>
    /// <param name="client">The API.</param>
    /// <param name="beside">What else runs in the process, on the proxy's copies of services and endpoints and with its metrics.</param>
    /// <param name="loggers">Logs.</param>
    /// <param name="time">Clock.</param>
    /// <param name="cancellationToken">Stops.</param>
    public static async Task RunAsync(
        ProxyOptions options, IApiClient client, Func<IInformerFactory, MetricsRegistry, CancellationToken, Task> beside,
        ILoggerFactory loggers, TimeProvider time, CancellationToken cancellationToken)
    {
        var informers = new InformerFactory(client, loggers, time);
        var events = new EventRecorder(client, "kube-proxy", options.NodeName, loggers.CreateLogger<EventRecorder>(), time);
        var proxier = new Proxier(options, informers, new HostTools(loggers.CreateLogger<HostTools>()), events, time, loggers.CreateLogger<Proxier>());
        using var local = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromMilliseconds(600) };
        var speaker = new Speaker(
            options, informers, new HostTools(loggers.CreateLogger<HostTools>()), stop => Speaker.AskIngressAsync(local, stop), events, time, loggers.CreateLogger<Speaker>());
        var metrics = new MetricsRegistry();
        ProcessMetrics.AddTo(metrics);
        await using var health = await HealthServer.StartAsync(
            new HealthServerOptions { BindAddress = options.HealthAddress, Port = options.HealthPort },
            [HealthCheck.Ping],
            [new HealthCheck("rules", () => proxier.NotReadyReason)],
            metrics,
            loggers,
            time,
            cancellationToken);
        await Loops.RunTogetherAsync(cancellationToken, stop => beside(informers, metrics, stop), informers.RunAsync, events.RunAsync, proxier.RunAsync, speaker.RunAsync);
    }
}
