using System.IO.Enumeration;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Mounts;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Volumes;

namespace Trireme.Kubelet.Eviction;

/// <summary>
/// How much of the node's disks pods take: what their containers wrote into their own file systems, volumes that are directories of the node, logs. Of a persistent volume
/// counts what is beyond its size: so much was promised to it.
/// </summary>
internal sealed class DiskUsage(ICri cri, KubeletPaths paths, IPersistentVolumes volumes)
{
    /// <summary>What even the smallest file takes: a pod may make millions of them.</summary>
    private const long Block = 4096;

    /// <summary>What a pod counts for that puts files where nobody can count them: it is the first to go.</summary>
    private const long Hiding = 1L << 52;

    /// <summary>Asks the runtime once for all pods; the answer reads a pod's own directories when it is called.</summary>
    /// <exception cref="CriException">The runtime cannot be asked. Without it a pod that fills its containers looks innocent.</exception>
    public Task<Func<Pod, PodDisk>> MeasureAsync(CancellationToken cancellationToken) => MeasureAsync(null, null, cancellationToken);

    /// <summary>For a disk that is short: counts allocated blocks, and reads writable layers itself, because the runtime's figures are ten seconds old.</summary>
    /// <exception cref="CriException">The runtime cannot be asked.</exception>
    public Task<Func<Pod, PodDisk>> MeasureNowAsync(DateTimeOffset now, CancellationToken cancellationToken) =>
        MeasureAsync(WritableLayers.Find(File.ReadLines("/proc/self/mounts")), now, cancellationToken);

    private async Task<Func<Pod, PodDisk>> MeasureAsync(ILookup<string, string>? layerDirectories, DateTimeOffset? now, CancellationToken cancellationToken)
    {
        var layers = (await cri.ListContainerStatsAsync(cancellationToken))
            .Where(c => c.Attributes?.Labels.ContainsKey(RuntimeLabels.PodUid) == true)
            .ToLookup(c => c.Attributes.Labels[RuntimeLabels.PodUid]);
        return pod => Measure(pod, layers[pod.Uid()], layerDirectories, now);
    }

    private PodDisk Measure(Pod pod, IEnumerable<Cri.V1.ContainerStats> stats, ILookup<string, string>? layerDirectories, DateTimeOffset? now)
    {
        var layers = stats.ToLookup(
            s => s.Attributes.Metadata?.Name ?? "",
            s => layerDirectories?[s.Attributes.Id].FirstOrDefault() is { } directory
                ? SizeOf(directory)
                : new DiskAmount((long)(s.WritableLayer?.UsedBytes?.Value ?? 0), (long)(s.WritableLayer?.InodesUsed?.Value ?? 0)),
            StringComparer.Ordinal);
        var logs = paths.PodLog(pod);
        var containers = pod.AllContainers().Select(c => c.Name!).Union(layers.Select(l => l.Key), StringComparer.Ordinal)
            .Select(name => new ContainerDisk(name, DiskAmount.Sum(layers[name]), name.Length == 0 ? default : SizeOf(Path.Combine(logs, name)))).ToList();
        var emptyDirs = (pod.Spec?.Volumes ?? []).Where(v => v.EmptyDir?.IsOnDisk() == true)
            .ToDictionary(v => v.Name!, v => paths.Volume(pod.Uid(), "empty-dir", v.Name!), StringComparer.Ordinal);

        // All that a pod can fill, its /etc/hosts included; parts of other volumes that are bound for a moment do not count.
        string[] persistent = [paths.DriverVolumes(pod.Uid()), paths.NfsVolumes(pod.Uid()), paths.LocalDevices(pod.Uid())];
        var others = SizeOf(paths.Pod(pod.Uid()), [paths.SubPaths(pod.Uid()), .. persistent, .. emptyDirs.Values])
            + SizeOf(logs, [.. containers.Select(c => Path.Combine(logs, c.Name))]);
        var claims = volumes.Found(pod.Uid()).Where(v => Path.GetDirectoryName(v.Path) == paths.LocalVolumes).Select(v => (Size: SizeOf(v.Path), v.CapacityBytes)).ToList();
        return new PodDisk(
            containers,
            emptyDirs.ToDictionary(v => v.Key, v => SizeOf(v.Value), StringComparer.Ordinal),
            others,
            DiskAmount.Sum(claims.Where(c => c.Size.Bytes > c.CapacityBytes).Select(c => c.Size with { Bytes = c.Size.Bytes - c.CapacityBytes })))
        {
            WithinClaimsBytes = claims.Sum(c => Math.Min(c.Size.Bytes, c.CapacityBytes)),
        };

        DiskAmount SizeOf(string root, params string[] without) => Sum(root, without, now);
    }

    /// <summary>What lies in a directory itself: what is mounted below is another disk, or memory. Files may come and go meanwhile.</summary>
    internal static DiskAmount SizeOf(string root, params string[] without) => Sum(root, without, now: null);

    /// <summary>The allocated blocks in a directory, and how many of them are in recently written files.</summary>
    internal static DiskAmount AllocatedIn(string root, DateTimeOffset now) => Sum(root, [], now);

    private static DiskAmount Sum(string root, string[] without, DateTimeOffset? now)
    {
        if (!Directory.Exists(root))
        {
            return default;
        }

        try
        {
            using var walk = new Walk(root, MountPoints.Below(root).Concat(without).ToHashSet(StringComparer.Ordinal), now);
            var sum = default(DiskAmount);
            while (walk.MoveNext())
            {
                sum += walk.Current;
            }

            return walk.IsHiding ? new DiskAmount(Hiding, Hiding) : sum;
        }
        catch (IOException)
        {
            // Removed since a moment ago.
            return default;
        }
    }

    /// <summary>Goes through all that can be reached, whatever else a pod put there.</summary>
    /// <remarks>Given the time, it counts allocated blocks and recent writes; without it, lengths.</remarks>
    private sealed class Walk(string root, IReadOnlySet<string> without, DateTimeOffset? now)
        : FileSystemEnumerator<DiskAmount>(root, new EnumerationOptions { RecurseSubdirectories = true, AttributesToSkip = 0 })
    {
        private const int NameTooLong = 36;

        /// <summary>Whether there are directories so deep that no path leads into them: programs at work have none.</summary>
        public bool IsHiding { get; private set; }

        protected override DiskAmount TransformEntry(ref FileSystemEntry entry)
        {
            var bytes = (Math.Max(entry.IsDirectory ? 0 : BytesOf(ref entry), 1) + Block - 1) / Block * Block;
            return new DiskAmount(bytes, 1, now is not null && IsRecent(ref entry) ? bytes : 0);
        }

        protected override bool ShouldRecurseIntoEntry(ref FileSystemEntry entry) =>
            !entry.Attributes.HasFlag(FileAttributes.ReparsePoint) && !without.Contains(entry.ToFullPath());

        protected override bool ContinueOnError(int error)
        {
            IsHiding |= error == NameTooLong;
            return true;
        }

        private bool IsRecent(ref FileSystemEntry entry)
        {
            try
            {
                return entry.LastWriteTimeUtc >= now?.AddMinutes(-1);
            }
            catch (ArgumentOutOfRangeException)
            {
                return true; // a pod can date its files beyond the year 9999
            }
        }

        private long BytesOf(ref FileSystemEntry entry) => (now is not null ? DiskBlocks.AllocatedBytes(entry.ToFullPath()) : null) ?? entry.Length;
    }
}
