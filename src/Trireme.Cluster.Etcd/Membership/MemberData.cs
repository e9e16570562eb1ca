using System.Globalization;
using Trireme.Primitives;

namespace Trireme.Cluster.Membership;

/// <summary>Whether the data of this machine's store member is there, and whether it has to be.</summary>
/// <remarks>
/// A member that votes has promised to remember what it acknowledged. If it came back empty under its old number, it would make a quorum with one that lags behind,
/// and what only the others know would be lost. etcd itself refuses that for some members and not for others, so the machine notes beside the data that its member votes.
/// </remarks>
internal static class MemberData
{
    /// <summary>Whether there is data: to etcd a member is new when it has no log.</summary>
    public static bool IsPresent(MachineDirectory directory)
    {
        var log = Path.Combine(MemberOf(directory), "wal");
        return Directory.Exists(log) && Directory.EnumerateFiles(log, "*.wal").Any();
    }

    /// <summary>Notes that the member votes.</summary>
    public static void Promise(MachineDirectory directory)
    {
        if (!File.Exists(directory.EtcdVotes) && IsPresent(directory))
        {
            PrivateFile.Write(directory.EtcdVotes, "", durable: true);
        }
    }

    /// <summary>Why the member may not be started; null when it may.</summary>
    public static string? WhyNotStart(MachineDirectory directory)
    {
        if (File.Exists(directory.EtcdRestoring))
        {
            return $"its data is being replaced: if '{File.ReadLines(directory.EtcdRestoring).FirstOrDefault()}' was interrupted, run it again";
        }

        if (File.Exists(directory.EtcdSuperseded))
        {
            return $"the cluster was restored to a new etcd cluster ({File.ReadAllText(directory.EtcdSuperseded).Trim()}): run 'trireme etcd join' to join it";
        }

        return File.Exists(directory.EtcdVotes) && !IsPresent(directory)
            ? $"its data is missing from {directory.Etcd}, so it cannot vote safely: run 'trireme etcd join' to join as a new member"
            : null;
    }

    /// <summary>
    /// Puts other data in the place of the member's, which is moved aside. The member must not run. Interrupted, it keeps the member from starting until it is done again, see <see cref="TakeBack"/>.
    /// </summary>
    /// <param name="directory">The machine.</param>
    /// <param name="replacement">Directory <c>member</c> of the other data, on the same disk.</param>
    /// <param name="command">The command that does this, for whoever finds it interrupted.</param>
    /// <param name="now">The time, for the name of what is moved aside.</param>
    /// <returns>Where the member's data is now; null when there was none.</returns>
    public static string? Exchange(MachineDirectory directory, string replacement, string command, DateTimeOffset now)
    {
        var former = PlaceAside(directory, now);
        PrivateFile.Write(directory.EtcdRestoring, $"{command}\n{former}\n", durable: true);
        var hadData = MoveAside(directory, former);
        PrivateFile.CreateDirectory(directory.Etcd);
        AtomicFile.Move(replacement, MemberOf(directory));
        Promise(directory);
        File.Delete(directory.EtcdRejoining);
        File.Delete(directory.EtcdRestoring);
        return hadData ? former : null;
    }

    /// <summary>Brings back the data that an exchange has moved aside before it was interrupted: it may be all that is left of the cluster, and is needed to do it again.</summary>
    public static void TakeBack(MachineDirectory directory)
    {
        if (File.Exists(directory.EtcdRestoring) && !Directory.Exists(MemberOf(directory))
            && File.ReadLines(directory.EtcdRestoring).ElementAtOrDefault(1) is { } former && Directory.Exists(former))
        {
            AtomicFile.Move(former, MemberOf(directory));
        }
    }

    /// <summary>Moves the member's data aside, for a member whose store is no longer the cluster's. It must not run.</summary>
    /// <returns>Where it is now; null when there was none.</returns>
    public static string? SetAside(MachineDirectory directory, DateTimeOffset now)
    {
        var former = PlaceAside(directory, now);
        return MoveAside(directory, former) ? former : null;
    }

    /// <summary>Where <see cref="SetAsideDamaged"/> puts the data.</summary>
    public static string DamagedOf(MachineDirectory directory) => Path.Combine(directory.Former, "etcd-damaged");

    /// <summary>Moves aside the data of a member that was removed, in the place of the last such: a bad disk is not to be filled with copies. It must not run.</summary>
    public static void SetAsideDamaged(MachineDirectory directory)
    {
        if (Directory.Exists(MemberOf(directory)) && Directory.Exists(DamagedOf(directory)))
        {
            // A rejoin that is repeated finds a learner's partial copy, which must not replace the voter's data.
            Directory.Delete(File.Exists(directory.EtcdVotes) ? DamagedOf(directory) : MemberOf(directory), recursive: true);
        }

        MoveAside(directory, DamagedOf(directory));
    }

    /// <summary>Whether the machine has begun to join anew, and nobody is at it any more.</summary>
    public static bool IsRejoinInterrupted(MachineDirectory directory)
    {
        try
        {
            // Shared locks of .NET stand back for an exclusive one.
            using var note = File.Exists(directory.EtcdRejoining) ? File.OpenRead(directory.EtcdRejoining) : null;
            return note is not null;
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>Removes what is left of a member whose place in the store is settled: its successor begins with nothing.</summary>
    public static void Forget(MachineDirectory directory)
    {
        var remains = MemberOf(directory);
        if (Directory.Exists(remains))
        {
            Directory.Delete(remains, recursive: true);
        }

        File.Delete(directory.EtcdVotes);
        File.Delete(directory.EtcdSuperseded);
        File.Delete(directory.EtcdRestoring);
    }

    private static string PlaceAside(MachineDirectory directory, DateTimeOffset now)
    {
        var name = Path.Combine(directory.Former, $"etcd-{now.UtcDateTime.ToString("yyyyMMdd'T'HHmmss'Z'", CultureInfo.InvariantCulture)}");
        return Enumerable.Range(1, int.MaxValue).Select(i => i == 1 ? name : $"{name}-{i}").First(f => !Directory.Exists(f));
    }

    private static bool MoveAside(MachineDirectory directory, string former)
    {
        var hasData = Directory.Exists(MemberOf(directory));
        if (hasData)
        {
            PrivateFile.CreateDirectory(directory.Former);
            AtomicFile.Move(MemberOf(directory), former);
        }

        File.Delete(directory.EtcdVotes);
        File.Delete(directory.EtcdSuperseded);
        return hasData;
    }

    private static string MemberOf(MachineDirectory directory) => Path.Combine(directory.Etcd, "member");
}
