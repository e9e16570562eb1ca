using Trireme.Api.Volumes;

namespace Trireme.Cluster.Health;

/// <summary>How much can be written to volumes before the first disk reaches the limit.</summary>
/// <remarks>
/// Writes spread evenly over the placement groups, so a disk gets the share of them that it holds. Ceph's own
/// estimate, <c>max_avail</c>, assumes that this share follows the disk's size. That is wrong where a small node must
/// hold a copy of everything, as each of three nodes does.
/// </remarks>
internal static class WritableSpace
{
    /// <param name="disks">The disks that take writes.</param>
    /// <param name="placements">For each placement group, the OSDs that should hold it.</param>
    /// <param name="limitPercent">When any disk is this full, all writes block.</param>
    public static long Of(IEnumerable<StorageDisk> disks, IReadOnlyCollection<int[]> placements, int limitPercent)
    {
        var groupsOn = placements.SelectMany(osds => osds).CountBy(osd => osd).ToDictionary();
        var estimates =
            from disk in disks
            where groupsOn.ContainsKey(disk.Osd)
            let free = Math.Max(0, (disk.Bytes * limitPercent / 100) - disk.UsedBytes)
            select free / groupsOn[disk.Osd] * placements.Count;
        return estimates.DefaultIfEmpty().Min();
    }
}
