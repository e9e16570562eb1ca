using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Component.Resolver;
using Trireme.Dns.Plugins;
using Trireme.Dns.Plugins.Forward;
using Trireme.Dns.Plugins.Kubernetes;
using Trireme.Dns.Plugins.Settings;
using Trireme.Dns.Transport;
using Trireme.Dns.Wire;
using Trireme.Primitives;

namespace Trireme.Dns;

/// <summary>
/// The cluster DNS server as a component. It answers from its own copy of the cluster's services and endpoints: a dead API costs it news, not answers, and
/// with a cache directory that holds across a restart.
/// </summary>
public static class DnsHost
{
    /// <summary>Runs until cancelled.</summary>
    /// <param name="options">How to run.</param>
    /// <param name="client">The API.</param>
    /// <param name="loggerFactory">Logs.</param>
    /// <param name="time">Clock.</param>
    /// <param name="cancellationToken">Stops.</param>
    /// <exception cref="SocketException">An address cannot be bound.</exception>
    /// <exception cref="FormatException">The cluster domain is no name.</exception>
    public static async Task RunAsync(
        DnsOptions options,
        IApiClient client,
        ILoggerFactory loggerFactory,
        TimeProvider time,
        CancellationToken cancellationToken)
    {
        var logger = loggerFactory.CreateLogger("Trireme.Dns");
        var zone = DnsName.Parse(options.ClusterDomain);
        var metrics = new MetricsRegistry();
        ProcessMetrics.AddTo(metrics);

        // 1. The records: those saved by a former run first, the API's as soon as it answers.
        var informers = new InformerFactory(client, loggerFactory, time);
        var store = new RecordStore();
        var events = new EventRecorder(client, "coredns", null, loggerFactory.CreateLogger<EventRecorder>(), time);
        var records = new ServiceRecords(zone, (uint)options.Ttl, options.ClusterCidr);
        using var controller = new RecordController(store, informers, informers.For<Namespace>(), records, events, options.CacheDirectory, time, logger);
        controller.Restore();

        // 2. Listen, before the API is reached: names outside of the cluster are answered all along.
        var upstreams = () => Upstreams(options, HostResolver.PublishedPath, ResolvConf.Usual);
        var plugins = new PluginTable(options, upstreams(), store, () => controller.IsReady, metrics, new Random(), time, logger);
        var settings = new SettingsController(plugins.Settings, informers, events, options.CacheDirectory, time, logger);
        var udp = new List<UdpServer>();
        var tcp = new List<TcpServer>();
        try
        {
            foreach (var address in options.Listen)
            {
                udp.Add(new UdpServer(address, plugins.Handler, logger));
                tcp.Add(new TcpServer(udp[^1].LocalEndPoint, plugins.Handler, time, logger));
                logger.LogInformation("DNS server for {Zone} is listening on {Address}", options.ClusterDomain, udp[^1].LocalEndPoint);
            }

            await using var health = await StartHealthAsync(options, controller, settings, metrics, loggerFactory, time, cancellationToken);
            await using var scraped = await StartHealthAsync(options with { HealthPort = options.MetricsPort }, controller, settings, metrics, loggerFactory, time, cancellationToken);
            var work = new List<Func<CancellationToken, Task>>
            {
                controller.RunAsync, settings.RunAsync, informers.RunAsync, events.RunAsync, plugins.Forward.ProbeAsync,
                stop => FollowAsync(plugins.Forward, plugins.Loop, upstreams, time, logger, stop),
            };
            work.AddRange(udp.Select(u => (Func<CancellationToken, Task>)u.RunAsync));
            work.AddRange(tcp.Select(t => (Func<CancellationToken, Task>)t.RunAsync));
            await Loops.RunTogetherAsync(cancellationToken, work);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping.
        }
        finally
        {
            udp.ForEach(u => u.Dispose());
            tcp.ForEach(t => t.Dispose());
        }
    }

    /// <summary>Runs the server of one node until cancelled: over UDP at <see cref="ClusterDefaults.NodeLocalDnsFor"/>, and on the copies that the node has anyway.</summary>
    /// <remarks>It listens only once it has records: while nobody does, the node's rules lead to the replicas.</remarks>
    /// <exception cref="FormatException">The cluster domain is no name.</exception>
    public static async Task RunOnNodeAsync(
        DnsOptions options, IInformerFactory informers, MetricsRegistry metrics, ILoggerFactory loggerFactory, TimeProvider time, CancellationToken cancellationToken)
    {
        var logger = loggerFactory.CreateLogger("Trireme.Dns");
        var store = new RecordStore();
        var records = new ServiceRecords(DnsName.Parse(options.ClusterDomain), (uint)options.Ttl, options.ClusterCidr);
        using var controller = new RecordController(store, informers, null, records, null, options.CacheDirectory, time, logger);
        controller.Restore();
        var upstreams = () => Upstreams(options, ResolvConf.Usual);
        var plugins = new PluginTable(options, upstreams(), store, () => controller.IsReady, metrics, new Random(), time, logger);
        var settings = new SettingsController(plugins.Settings, informers, null, options.CacheDirectory, time, logger);
        var address = new IPEndPoint(ClusterDefaults.NodeLocalDnsFor(options.ServiceCidr.First), DnsOptions.Port);
        var follow = (CancellationToken stop) => FollowAsync(plugins.Forward, plugins.Loop, upstreams, time, logger, stop, Report);
        var publish = (CancellationToken stop) => options.Problems?.RunAsync(stop) ?? Task.CompletedTask;
        await Loops.RunTogetherAsync(cancellationToken, controller.RunAsync, settings.RunAsync, plugins.Forward.ProbeAsync, follow, publish, async stop =>
        {
            var pauses = new Backoff(TimeSpan.FromMilliseconds(500), TimeSpan.FromSeconds(10));
            for (string? said = null; ;)
            {
                await Task.Delay(pauses.Next(), time, stop);
                try
                {
                    using var server = controller.IsReady && settings.IsReady ? new UdpServer(address, plugins.Handler, logger, sharesPort: true) : null;
                    if (server is not null && said is not null)
                    {
                        logger.LogInformation("Node-local DNS is listening now");
                        said = null;
                    }

                    await (server?.RunAsync(stop) ?? Task.CompletedTask);
                }
                catch (SocketException e)
                {
                    logger.Log(said == e.Message ? LogLevel.Debug : LogLevel.Warning, "Node-local DNS failed to listen, so pods use the cluster DNS replicas: {Reason}", e.Message);
                    said = e.Message;
                }
            }
        });

        void Report()
        {
            if (plugins.FindProblem() is { } problem)
            {
                options.Problems?.Report(problem);
            }
            else
            {
                options.Problems?.Clear(NodeProblems.Dns);
            }
        }
    }

    /// <summary>Keeps the upstream servers current until cancelled, and checks each new list for loops.</summary>
    internal static async Task FollowAsync(
        ForwardPlugin forward, LoopPlugin loop, Func<List<IUpstream>> read, TimeProvider time, ILogger logger, CancellationToken cancellationToken, Action? onTick = null)
    {
        await loop.ProbeAsync(cancellationToken);

        // A replica has no other reason to wake every second, and its readiness probe comes every third.
        await Loops.EveryAsync(onTick is null ? 3 * HostResolver.PollInterval : HostResolver.PollInterval, time, UpdateAsync, cancellationToken);

        // An empty file is being rewritten, or waits for a lease: the last servers are better than none.
        async Task UpdateAsync(CancellationToken stop)
        {
            onTick?.Invoke();
            if (read() is { Count: > 0 } servers && !servers.Select(s => s.Server).SequenceEqual(forward.States.Select(s => s.Upstream.Server)))
            {
                logger.LogInformation("Upstream servers are now {Servers}", string.Join(", ", servers.Select(s => s.Server)));
                forward.Replace(servers);
                await loop.ProbeAsync(stop);
            }
        }
    }

    private static List<IUpstream> Upstreams(DnsOptions options, params string[] files) =>
        [.. (options.Upstreams ?? HostResolver.Read(files).ConvertAll(a => new IPEndPoint(a, DnsOptions.Port))).Select(server => new Upstream(server))];

    private static async Task<HealthServer?> StartHealthAsync(
        DnsOptions options,
        RecordController controller,
        SettingsController settings,
        MetricsRegistry metrics,
        ILoggerFactory loggerFactory,
        TimeProvider time,
        CancellationToken cancellationToken)
    {
        if (options.HealthPort is not { } port)
        {
            return null;
        }

        return await HealthServer.StartAsync(
            new HealthServerOptions { BindAddress = options.HealthAddress, Port = port },
            [HealthCheck.Ping],
            [
                new HealthCheck("kubernetes", () => controller.IsReady ? null : "services and endpoints have not synced yet"),
                new HealthCheck("settings", () => settings.IsReady ? null : "DNS settings have not synced yet"),
            ],
            metrics,
            loggerFactory,
            time,
            cancellationToken);
    }
}
