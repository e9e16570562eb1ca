using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Health;
using Trireme.Cluster.Members;
using Trireme.Cluster.Notifications;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Monitoring;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Serves the supervisor's metrics, and wires the loops that gather their values.</content>
public sealed partial class SupervisorHost
{
    private static readonly TimeSpan s_metricsInterval = TimeSpan.FromSeconds(30);

    private AutomationStatus? _automation;
    private ConfigMap? _storageStatus;

    private async Task ServeMetricsAsync(CancellationToken cancellationToken)
    {
        var registry = new MetricsRegistry();
        var metrics = new SupervisorMetrics(registry, _time);
        registry.OnScrape(() => metrics.Update(List(), _members.Confirmed, _clusterFacts.Snapshot?.Taken, _automation));
        var storage = new StorageMetrics(registry);
        registry.OnScrape(() =>
            storage.Update(_storageStatus is { } map ? StorageReport.Of(map, _time.GetUtcNow()) : null)
        );
        var alerts = new AlertMetrics(registry);
        registry.OnScrape(() => alerts.Update(_notifier?.State));
        await LoopbackMetrics.ServeAsync(Ports.SupervisorMetrics, registry, _loggerFactory, _time, cancellationToken);
    }

    private Task SyncAutomationAsync(CancellationToken cancellationToken) =>
        new Automation(_directory, _config, _time).SyncAsync(OnAutomationState, _logger, cancellationToken);

    private void OnAutomationState(AutomationStatus? state)
    {
        _automation = state;
        if (state?.Paused?.Shutdown is not null)
        {
            _pauseChanged.Call();
            _pauseToPublish.Call();
        }
    }

    private async Task TrackStorageHealthAsync(CancellationToken cancellationToken)
    {
        while (!File.Exists(new CephDirectory(_directory).Cluster))
        {
            await Polling.NextAsync(s_metricsInterval, _time, cancellationToken);
        }

        using var client = CreateClient(ServerCertificates.Admin);
        _storageStatus = new ConfigMap();
        var watch = new ObjectWatch<ConfigMap>(
            StorageRecords.Namespace,
            ReplicatedStorage.StatusConfigMap,
            _time,
            _logger
        );
        await CopyAsync(cancellationToken);
        await Loops.RunTogetherAsync(
            cancellationToken,
            stop => watch.RunAsync(client, stop),
            stop => Loops.EveryAsync(StorageReport.MaxAge / 6, _time, CopyAsync, stop)
        );

        async Task CopyAsync(CancellationToken stop)
        {
            try
            {
                _storageStatus = await watch.FindAsync(client, stop) ?? new ConfigMap();
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                // The last report goes stale, and then counts as unknown.
                _logger.LogDebug("The storage health is unavailable: {Error}", error.Message);
            }
        }
    }
}
