using Trireme.Component.Resources;
using Trireme.Storage.Etcd.Membership;

namespace Trireme.Cluster.Membership;

/// <summary>A member that is not defragmented.</summary>
/// <param name="Name">The member.</param>
/// <param name="Reason">Why not, and what helps.</param>
internal sealed record SkippedMember(string Name, string Reason)
{
    public static string Describe(IEnumerable<SkippedMember> members) =>
        string.Join("; ", members.Select(member => $"{member.Name} was not defragmented: {member.Reason}"));
}

/// <summary>Decides whether a member's disk has room for the copy of the database that a defragmentation writes.</summary>
/// <remarks>
/// etcd does not check this, and fills the disk under its own log and the pods. Normally the copy must leave the
/// reserve of temporary files, and automation does not touch a member whose disk is unknown. Under a NOSPACE alarm
/// only defragmentation brings writes back, so then a member is skipped only if the copy is known not to fit.
/// </remarks>
/// <param name="client">The store.</param>
/// <param name="hasAlarm">Whether etcd rejects writes, and its history has just been compacted.</param>
/// <param name="isAutomatic">Whether nobody has asked for the defragmentation.</param>
internal sealed class DefragmentationSpace(EtcdClusterClient client, bool hasAlarm, bool isAutomatic)
{
    // Objects of just over half a page leave their pages half empty.
    private const int MaxFileBytesPerByte = 2;

    /// <param name="name">The member.</param>
    /// <param name="url">Its client URL.</param>
    /// <param name="bytesInUse">Of its database.</param>
    /// <param name="disk">Null if its machine does not tell.</param>
    /// <param name="cancellationToken">Ends the check.</param>
    /// <returns>Null if the member may be defragmented.</returns>
    public async Task<SkippedMember?> CheckAsync(
        string name,
        Uri url,
        long bytesInUse,
        DataDisk? disk,
        CancellationToken cancellationToken
    )
    {
        if (disk is null)
        {
            return isAutomatic && !hasAlarm
                ? new(
                    name,
                    "its supervisor does not report its free disk space. Check it, and run 'trireme etcd defrag'"
                )
                : null;
        }

        var free = hasAlarm ? disk.FreeBytes + disk.RootOnlyBytes : disk.FreeBytes;
        var needed = hasAlarm ? bytesInUse + DiskReserves.MinimumBytes : disk.NeededForScratch(bytesInUse);
        if (hasAlarm && needed > free)
        {
            // What the compaction freed counts as in use until the next write, and the alarm allows none.
            var objectBytes = (await client.SizesAsync(url, cancellationToken)).Values.Sum();
            needed = Math.Min(needed, (MaxFileBytesPerByte * objectBytes) + DiskReserves.MinimumBytes);
        }

        return needed > free
            ? new(name, $"its disk needs {needed >> 20} MiB free for that, and has {free >> 20}")
            : null;
    }
}
