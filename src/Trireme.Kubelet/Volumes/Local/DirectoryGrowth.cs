using Trireme.Api;
using Trireme.Kubelet.Disk;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes.Local;

/// <summary>The part of an expansion that is special to the directories of the default StorageClass.</summary>
/// <param name="directories">Their disk.</param>
/// <param name="volumes">Knows each volume's size for evictions and metrics.</param>
/// <param name="capacityOf">The capacity that a PersistentVolume has now, from a watch.</param>
/// <param name="sizeOf">Measures a directory.</param>
internal sealed class DirectoryGrowth(
    LocalVolumeDirectories directories,
    PersistentVolumes volumes,
    Func<string, Quantity?> capacityOf,
    Func<string, long> sizeOf
)
{
    // The size in the status of each mounted volume's claim. An expansion begins with a larger PersistentVolume.
    private readonly Dictionary<string, Quantity> _sizes = [];

    /// <summary>The volumes whose claims are worth a request, so that an idle node sends none.</summary>
    public List<LocalMount> FindChanged(IReadOnlyList<LocalMount> mounts)
    {
        foreach (var gone in _sizes.Keys.Except(mounts.Select(mount => mount.Volume.VolumeName)).ToList())
        {
            _sizes.Remove(gone);
        }

        return
        [
            .. mounts.Where(mount =>
                !_sizes.TryGetValue(mount.Volume.VolumeName, out var size) || capacityOf(mount.Volume.VolumeName) > size
            ),
        ];
    }

    /// <summary>Records the size that a claim has been granted.</summary>
    public void Record(string volume, Quantity size)
    {
        directories.Quotas?.Raise(directories.PathOf(volume), size.LongValue);
        _sizes[volume] = size;
        volumes.Resize(volume, size.LongValue);
    }

    /// <exception cref="VolumeException">The disk could not hold the volume at that size.</exception>
    public async Task RequireRoomAsync(string path, Quantity size, CancellationToken cancellationToken)
    {
        var used = await BlockingCall.RunAsync(() => sizeOf(path));
        var obtainable = await directories.ConfirmRoomAsync(
            DiskUse.Workloads,
            size.LongValue - used,
            cancellationToken
        );
        if (size.LongValue > used + obtainable)
        {
            throw new VolumeException($"the node's disk has room for at most {(used + obtainable) >> 20}Mi");
        }
    }
}
