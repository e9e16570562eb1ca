using Trireme.Component.Resources;

namespace Trireme.Cluster;

/// <summary>A disk of a machine, and how much Trireme itself may write to it without harming etcd or a pod.</summary>
/// <param name="TotalBytes">Its size.</param>
/// <param name="FreeBytes">What is available now.</param>
/// <param name="EvictionBytes">With less available, pods are evicted. It is 0 if no kubelet watches this disk.</param>
/// <param name="RootOnlyBytes">What is free beyond that, but reserved for root by the file system.</param>
public sealed record DataDisk(long TotalBytes, long FreeBytes, long EvictionBytes, long RootOnlyBytes = 0)
{
    /// <summary>Measures the disk of a directory, by default of the data directory.</summary>
    /// <param name="directory">The machine.</param>
    /// <param name="config">Null on a machine that is not set up, which gets the defaults.</param>
    /// <param name="path">A directory that may be on a disk of its own.</param>
    /// <exception cref="IOException">The directory does not exist.</exception>
    public static DataDisk Of(MachineDirectory directory, MachineConfig? config, string? path = null)
    {
        path ??= directory.Root;
        var drive = new DriveInfo(path);
        var watched = FileStatus.Of(directory.Kubelet) ?? FileStatus.Of(directory.Root);
        var isWatched = config?.IsNode != false && watched?.Device == FileStatus.Of(path)?.Device;
        var threshold = config?.EvictionDisk ?? MachineConfig.DefaultEvictionDisk;
        var (total, free) = (drive.TotalSize, drive.AvailableFreeSpace);
        var eviction = isWatched ? MachineConfig.ThresholdBytes(threshold, total) : 0;
        return new(total, free, eviction, Math.Max(0, drive.TotalFreeSpace - free));
    }

    /// <summary>The free bytes needed for temporary files, which the kubelet counts as free space.</summary>
    public long NeededForScratch(long bytes) =>
        bytes + Math.Max(DiskReserves.MinimumBytes, DiskReserves.Critical(EvictionBytes));

    /// <summary>The free bytes needed for files that count towards an eviction.</summary>
    public long NeededForFiles(long bytes) => bytes + Math.Max(DiskReserves.MinimumBytes, EvictionBytes);

    /// <summary>Whether stored files of this size matter, because the disk is close to evictions.</summary>
    public bool IsCrowdedBy(long bytes) =>
        FreeBytes < DiskReserves.Trash(TotalBytes, EvictionBytes) && bytes > DiskReserves.Negligible(TotalBytes);
}
