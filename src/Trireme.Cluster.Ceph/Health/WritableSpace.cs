using Trireme.Api.Volumes;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Health;

/// <summary>How much can be written to volumes before the first disk reaches the limit.</summary>
/// <remarks>
/// Writes spread evenly over the placement groups, so a disk gets the share of them that it holds. Ceph's own
/// estimate, <c>max_avail</c>, assumes that this share follows the disk's size. That is wrong where a small node must
/// hold a copy of everything, as each of three nodes does. A disk that is still receiving groups counts with its
/// whole share of the data.
/// </remarks>
internal static class WritableSpace
{
    /// <param name="disks">The disks that take writes.</param>
    /// <param name="groups">The placement groups of a pool.</param>
    /// <param name="storedBytes">The data in that pool.</param>
    /// <param name="limitPercent">When any disk is this full, all writes block.</param>
    public static long Of(
        IEnumerable<StorageDisk> disks,
        IReadOnlyCollection<PlacementGroup> groups,
        long storedBytes,
        int limitPercent
    )
    {
        var groupsOn = groups.SelectMany(group => group.Up).CountBy(osd => osd).ToDictionary();
        var receiving = groups.SelectMany(group => group.Destinations).ToHashSet();
        var estimates =
            from disk in disks
            where groupsOn.ContainsKey(disk.Osd)
            let share = storedBytes / groups.Count * groupsOn[disk.Osd]
            let used = receiving.Contains(disk.Osd) ? Math.Max(disk.UsedBytes, share) : disk.UsedBytes
            let free = Math.Max(0, (disk.Bytes * limitPercent / 100) - used)
            select free / groupsOn[disk.Osd] * groups.Count;
        return estimates.DefaultIfEmpty().Min();
    }
}
