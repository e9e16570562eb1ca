using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Client.LeaderElection;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Scheduler.Api;
using Trireme.Scheduler.Cache;
using Trireme.Scheduler.Devices;
using Trireme.Scheduler.Framework;
using Trireme.Scheduler.Plugins;
using Trireme.Scheduler.Queue;

namespace Trireme.Scheduler;

/// <summary>
/// The scheduler as a component: assigns pending pods to nodes while it holds the Lease, and keeps its picture of the cluster up to date while another does, so that it
/// can act the moment it becomes leader.
/// </summary>
public static class SchedulerHost
{
    /// <summary>Runs until cancelled. Losing the Lease stops the scheduling, not the process.</summary>
    /// <param name="options">How to run.</param>
    /// <param name="client">The API.</param>
    /// <param name="loggerFactory">Logs.</param>
    /// <param name="time">Clock.</param>
    /// <param name="cancellationToken">Stops: bindings under way are ended and the Lease is released.</param>
    /// <exception cref="AddressUnavailableException">The health port is taken.</exception>
    public static async Task RunAsync(
        SchedulerOptions options,
        IApiClient client,
        ILoggerFactory loggerFactory,
        TimeProvider time,
        CancellationToken cancellationToken)
    {
        var logger = loggerFactory.CreateLogger("Trireme.Scheduler");
        var random = new Random(options.Seed ?? (int)time.GetTimestamp());
        var informers = new InformerFactory(client, loggerFactory, time, new Random(random.Next()), SchedulerProjections.All);

        // 1. The parts, and what feeds them.
        var events = new EventRecorder(client, options.SchedulerName, LeaderElectionOptions.HostOf(options.Election.Identity), logger, time);
        var elector = options.LeaderElect ? new LeaderElector(client, options.Election, logger, time) : null;
        var leaderClient = client.InTerm(() => elector?.Term);
        var devices = new ClusterDevices(leaderClient, new InformerFactory(client, loggerFactory, time, new Random(random.Next())), time);
        var writer = new ApiPodWriter(leaderClient, events, options.SchedulerName, time, logger);
        var lister = new InformerClusterLister(informers);
        var volumes = new InformerVolumeLister(informers);
        var framework = new SchedulingFramework(handle => PluginTable.Create(handle, lister, volumes, writer, random, time, devices), new Nominator());
        var cache = new SchedulerCache();
        var queueOptions = new SchedulingQueueOptions
        {
            InitialBackoff = options.PodInitialBackoff,
            MaxBackoff = options.PodMaxBackoff,
            MaxTimeInUnschedulable = options.PodMaxInUnschedulablePods,
        };
        using var queue = new SchedulingQueue(framework, queueOptions, time);
        var registry = new MetricsRegistry();
        var metrics = Metrics(registry, queue, options);
        using var scheduleOne = new ScheduleOne(framework, queue, cache, writer, metrics, options, random, time, logger);
        new EventHandlers(cache, queue, options.SchedulerName).AddTo(informers);
        devices.Changed += change => queue.MoveAllToActiveOrBackoffQueue(change);

        // 2. Answer for our health before the API can be reached: a server may start after its scheduler.
        await using var health = await StartHealthAsync(options, informers, registry, loggerFactory, time, cancellationToken);

        // 3. Watch, whoever leads.
        await Loops.RunTogetherAsync(cancellationToken, events.RunAsync, informers.RunAsync, devices.WatchAsync, async stop =>
        {
            await informers.WaitForSyncAsync(stop);
            logger.LogInformation("Scheduler {Name} synced {Nodes} nodes and {Pods} assigned pods", options.SchedulerName, cache.NodeCount, cache.PodCount);

            // 4. Schedule, while we may.
            await (elector is null ? LeadAsync(stop) : elector.RunAsync(LeadAsync, stop));
        });

        Task LeadAsync(CancellationToken term) => Loops.RunTogetherAsync(term, devices.LeadAsync, scheduleOne.RunAsync);
    }

    private static SchedulerMetrics Metrics(MetricsRegistry registry, SchedulingQueue queue, SchedulerOptions options)
    {
        ProcessMetrics.AddTo(registry);
        var metrics = new SchedulerMetrics(registry) { Profile = options.SchedulerName };
        registry.OnScrape(() =>
        {
            var counts = queue.Counts;
            metrics.PendingPods.With("active").Set(counts.Active);
            metrics.PendingPods.With("backoff").Set(counts.Backoff);
            metrics.PendingPods.With("unschedulable").Set(counts.Unschedulable);
        });
        return metrics;
    }

    private static async Task<HealthServer?> StartHealthAsync(
        SchedulerOptions options,
        IInformerFactory informers,
        MetricsRegistry registry,
        ILoggerFactory loggerFactory,
        TimeProvider time,
        CancellationToken cancellationToken)
    {
        if (options.SecurePort is not { } port)
        {
            return null;
        }

        var pods = informers.For<Trireme.Api.Models.Core.V1.Pod>();
        var nodes = informers.For<Trireme.Api.Models.Core.V1.Node>();
        return await HealthServer.StartAsync(
            new HealthServerOptions { BindAddress = options.BindAddress, Port = port, UseTls = true },
            [HealthCheck.Ping],
            [new HealthCheck("informer-sync", () => pods.HasSynced && nodes.HasSynced ? null : "nodes and pods have not synced yet")],
            registry,
            loggerFactory,
            time,
            cancellationToken);
    }
}
