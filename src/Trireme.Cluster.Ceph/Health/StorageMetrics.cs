using Trireme.Api.Volumes;
using Trireme.Component.Metrics;

namespace Trireme.Cluster.Health;

/// <summary>The health report as metrics. Unknown values have no sample, so that they cannot look healthy.</summary>
internal sealed class StorageMetrics(MetricsRegistry registry)
{
    private readonly GaugeFamily _healthy = registry.Gauge(
        "trireme_storage_healthy",
        "1 while replicated storage is known to be healthy."
    );
    private readonly (GaugeFamily Family, Func<StorageReport, double?> Value)[] _gauges =
    [
        (registry.Gauge("trireme_storage_copies_margin", "Copies that can be lost before volumes block."), report =>
            report.CopiesCanLose
        ),
        (registry.Gauge("trireme_storage_monitor_margin", "Ceph monitors that can still fail."), report =>
            report.MonitorsCanLose
        ),
        (registry.Gauge("trireme_storage_used_bytes", "Data in replicated volumes and their snapshots."), report =>
            report.Usage?.UsedBytes
        ),
        (
            registry.Gauge("trireme_storage_available_bytes", "What can still be written to replicated volumes."),
            report => report.Usage?.AvailableBytes
        ),
        (registry.Gauge("trireme_storage_fullest_disk_ratio", "How full the fullest storage disk is."), report =>
            report.Usage?.Percent / 100.0
        ),
        (registry.Gauge("trireme_storage_warnings", "Warnings about space, orphans, backups and Ceph."), report =>
            report.Warnings.Count
        ),
    ];

    public void Update(StorageReport? report)
    {
        if (report is null)
        {
            return;
        }

        _healthy.With().Set(report.State == StorageState.Healthy ? 1 : 0);
        foreach (var (family, value) in _gauges)
        {
            if (report.Error is null && value(report) is { } known)
            {
                family.With().Set(known);
            }
            else
            {
                family.Clear();
            }
        }
    }
}
