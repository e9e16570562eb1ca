using Trireme.Client;
using Trireme.Component.Metrics;
using Trireme.Kubelet.Eviction;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives;

namespace Trireme.Kubelet.Server;

/// <summary>How full the claims are that pods of this node use: what alarms of filling volumes read.</summary>
/// <remarks>A volume of the default StorageClass shares its disk, so its files are counted and set against its own size. Of any other the disk is told.</remarks>
internal sealed class VolumeMetrics(MetricsRegistry metrics, IPersistentVolumes volumes, KubeletPaths paths, TimeProvider time)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);
    private static readonly string[] s_labels = ["namespace", "persistentvolumeclaim"];

    private readonly GaugeFamily[] _families =
    [
        metrics.Gauge("kubelet_volume_stats_capacity_bytes", "Volume capacity in bytes.", s_labels),
        metrics.Gauge("kubelet_volume_stats_used_bytes", "Bytes used in the volume.", s_labels),
        metrics.Gauge("kubelet_volume_stats_available_bytes", "Bytes available in the volume, limited by free disk space.", s_labels),
        metrics.Gauge("kubelet_volume_stats_inodes", "Total inodes in the volume.", s_labels),
        metrics.Gauge("kubelet_volume_stats_inodes_used", "Inodes used in the volume.", s_labels),
        metrics.Gauge("kubelet_volume_stats_inodes_free", "Free inodes in the volume.", s_labels),
    ];

    private volatile Dictionary<NamespacedName, (DateTimeOffset Time, long[] Figures)> _told = [];

    /// <summary>What CSI drivers say of their volumes, in the order of the metrics.</summary>
    public Func<IEnumerable<(NamespacedName Claim, long[] Figures)>> OfDrivers { get; init; } = () => [];

    /// <summary>Where a volume's files are; null while its device is not mounted.</summary>
    public Func<HostVolume, string?> DirectoryOf { get; init; } = volume => volume.Path;

    /// <summary>Called when <see cref="LastCount"/> has new figures.</summary>
    public Action Counted { get; set; } = () => { };

    /// <summary>Counts now and then, until cancelled: no scrape waits for a million files.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Polling.NextAsync(s_interval, time, cancellationToken);
            Count();
            Counted();
        }
    }

    /// <summary>A claim's figures in the order of the metrics; null until it has been counted.</summary>
    public (DateTimeOffset Time, long[] Figures)? LastCount(NamespacedName claim) => _told.TryGetValue(claim, out var count) ? count : null;

    internal void Count()
    {
        List<(NamespacedName Claim, long[] Figures)> present = [.. volumes.Found().Distinct().Select(v => (v.Claim, Figures(v))), .. OfDrivers()];
        foreach (var gone in _told.Keys.Except(present.Select(p => p.Claim)))
        {
            Array.ForEach(_families, f => f.Remove(gone.Namespace, gone.Name));
        }

        _told = present.DistinctBy(p => p.Claim).ToDictionary(p => p.Claim, p => (time.GetUtcNow(), p.Figures));
        foreach (var volume in present)
        {
            foreach (var (family, value) in _families.Zip(volume.Figures))
            {
                family.With(volume.Claim.Namespace, volume.Claim.Name).Set(value);
            }
        }
    }

    public Volumes.Local.VolumeQuotas? Quotas { get; init; }

    private long[] Figures(HostVolume volume)
    {
        if (DirectoryOf(volume) is not { } directory)
        {
            return [];
        }

        try
        {
            var ((bytes, freeBytes), (files, freeFiles)) = (Linux.DiskSpace(directory), Linux.Inodes(directory));
            if (Path.GetDirectoryName(volume.Path) != paths.LocalVolumes)
            {
                return [bytes, bytes - freeBytes, freeBytes, files, files - freeFiles, freeFiles];
            }

            // A quota also counts files that are deleted but open, and space that is only reserved.
            var used = Quotas?.UsageOf(volume.Path) is { } quota ? new DiskAmount(quota.Bytes, quota.Files) : DiskUsage.SizeOf(volume.Path);
            return [volume.CapacityBytes, used.Bytes, Math.Clamp(volume.CapacityBytes - used.Bytes, 0, freeBytes), used.Files + freeFiles, used.Files, freeFiles];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return []; // not made yet, or gone since
        }
    }
}
