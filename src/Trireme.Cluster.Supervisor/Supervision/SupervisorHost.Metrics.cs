using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Health;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Serves the supervisor's metrics, and wires the loops that gather their values.</content>
public sealed partial class SupervisorHost
{
    private static readonly TimeSpan s_metricsInterval = TimeSpan.FromSeconds(30);

    private AutomationStatus? _automation;
    private SnapshotRecord? _lastSnapshot;
    private ConfigMap? _storageStatus;

    private async Task ServeMetricsAsync(CancellationToken cancellationToken)
    {
        var registry = new MetricsRegistry();
        var metrics = new SupervisorMetrics(registry, _time);
        ProcessMetrics.AddTo(registry);
        registry.OnScrape(() => metrics.Update(List(), _members.Members, _lastSnapshot?.Taken, _automation));
        var storage = new StorageMetrics(registry);
        registry.OnScrape(() =>
            storage.Update(_storageStatus is { } map ? StorageReport.Of(map, _time.GetUtcNow()) : null)
        );
        var options = new HealthServerOptions { Port = Ports.SupervisorMetrics };
        while (true)
        {
            try
            {
                await using var server = await HealthServer.StartAsync(
                    options,
                    [],
                    [],
                    registry,
                    _loggerFactory,
                    _time,
                    cancellationToken
                );
                await Task.Delay(Timeout.InfiniteTimeSpan, _time, cancellationToken);
            }
            catch (AddressUnavailableException error)
            {
                _logger.LogWarning("The supervisor cannot serve its metrics: {Error}", error.Message);
                await Task.Delay(s_metricsInterval, _time, cancellationToken);
            }
        }
    }

    private Task SyncAutomationAsync(CancellationToken cancellationToken) =>
        new Automation(_directory, _config, _time).SyncAsync(state => _automation = state, _logger, cancellationToken);

    private async Task TrackStorageHealthAsync(CancellationToken cancellationToken)
    {
        while (!File.Exists(new CephDirectory(_directory).Cluster))
        {
            await Task.Delay(s_metricsInterval, _time, cancellationToken);
        }

        using var client = CreateClient(ServerCertificates.Admin);
        _storageStatus = new ConfigMap();
        while (true)
        {
            try
            {
                _storageStatus = await StorageHealth.FindAsync(client, cancellationToken) ?? new ConfigMap();
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                // The last report goes stale, and then counts as unknown.
                _logger.LogDebug("The storage health is unavailable: {Error}", error.Message);
            }

            await Task.Delay(StorageReport.MaxAge / 6, _time, cancellationToken);
        }
    }

    private async Task TrackSnapshotAgeAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        while (true)
        {
            try
            {
                _lastSnapshot = await SnapshotRecord.ReadAsync(client, cancellationToken);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                // The last known snapshot keeps ageing, which is what an alert needs.
                _logger.LogDebug("The snapshot record is unavailable: {Error}", error.Message);
            }

            await Task.Delay(s_metricsInterval, _time, cancellationToken);
        }
    }
}
