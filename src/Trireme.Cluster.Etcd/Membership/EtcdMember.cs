namespace Trireme.Cluster.Membership;

/// <summary>A member of the store as the member list and a health probe show it.</summary>
/// <param name="Id">Number that etcd gave it.</param>
/// <param name="Name">Empty until the member has started for the first time.</param>
/// <param name="PeerUrls">Where the other members reach it.</param>
/// <param name="IsLearner">Whether it only receives the log and has no vote yet.</param>
/// <param name="IsHealthy">Whether it answered a probe just now.</param>
public sealed record EtcdMember(ulong Id, string Name, IReadOnlyList<Uri> PeerUrls, bool IsLearner, bool IsHealthy)
{
    /// <summary>Where clients reach it; empty until it has started.</summary>
    public IReadOnlyList<Uri> ClientUrls { get; init; } = [];

    /// <summary>What it said of itself when it was probed; null when it did not answer.</summary>
    public EtcdMemberStatus? Status { get; init; }

    /// <summary>Whether it was healthy only after the usual timeout. Set by <see cref="QuorumSurvey"/>.</summary>
    public bool IsSlow { get; init; }

    public bool IsStarted => Name.Length > 0;

    public bool HasPeerUrl(Uri url) => PeerUrls.Contains(url);

    /// <summary>What people call it: its machine's name, or, before its first start, its address.</summary>
    public string Describe() => IsStarted ? MemberName.MachineNameOf(Name) : PeerUrls.FirstOrDefault()?.IdnHost ?? Number;

    /// <summary>What an audit needs to know of it.</summary>
    public Audit.Machines.StoreMember ToFacts() => new(Describe(), IsHealthy, Status?.IsLeader == true, IsLearner, Status?.Version);

    /// <summary><see cref="Id"/> as etcd's own tools show it.</summary>
    public string Number => Id.ToString("x", System.Globalization.CultureInfo.InvariantCulture);
}

/// <summary>What a member says of itself.</summary>
/// <param name="IsLeader">Whether it leads.</param>
/// <param name="Version">Version of etcd.</param>
/// <param name="DatabaseBytes">Size of its database file.</param>
/// <param name="RaftIndex">Last entry of its log that is committed.</param>
public sealed record EtcdMemberStatus(bool IsLeader, string Version, long DatabaseBytes, long RaftIndex)
{
    /// <summary>Whether the store refuses writes because a member's file has reached its quota.</summary>
    public bool IsFull { get; init; }

    /// <summary>Whether etcd rejects reads and writes because of a CORRUPT alarm.</summary>
    public bool IsCorrupt { get; init; }

    /// <summary>Last log entry that it has applied to its database.</summary>
    public long AppliedIndex { get; init; }

    /// <summary>The version of etcd in whose form its data are; empty before 3.6, where that is <see cref="Version"/>.</summary>
    public string StorageVersion { get; init; } = "";

    /// <summary>What objects and their history take of its database file.</summary>
    internal long BytesInUse { get; init; }

    /// <summary>The newest revision of its data.</summary>
    internal long Revision { get; init; }
}

/// <summary>A machine that should, or should no longer, hold a member.</summary>
/// <param name="MachineId">Identity of the machine, independent of its name and address.</param>
/// <param name="PeerUrl">Where its member is, or is going to be, reached by the others.</param>
public sealed record MachineRecord(string MachineId, Uri PeerUrl)
{
    /// <summary>False for a machine that leaves or is lost for good: its member is to go.</summary>
    public bool Keep { get; init; } = true;

    /// <summary>The machine in a directory.</summary>
    public static MachineRecord Of(MachineDirectory directory, MachineConfig config) => new(MachineIdentity.ReadId(directory), EtcdAddresses.PeerUrl(config.AdvertiseAddress));

    /// <summary>The machine of a member, as one whose member is to go. Before the member's first start its id is not known, only its address.</summary>
    public static MachineRecord Leaving(EtcdMember member) => new(MemberName.MachineIdOf(member.Name), member.PeerUrls[0]) { Keep = false };

    /// <summary>Whether a member's name is that of this machine.</summary>
    public bool Owns(EtcdMember member) => MemberName.MachineIdOf(member.Name) is { Length: > 0 } id && id == MemberName.Shorten(MachineId);
}

/// <summary>Names of members: the machine's name for people, a dash, and the first twelve digits of the machine id for everything else.</summary>
internal static class MemberName
{
    private const int IdLength = 12;

    public static string For(string machineName, string machineId) => $"{machineName}-{Shorten(machineId)}";

    /// <summary>The part of a member's name that identifies the machine; empty when the name has none.</summary>
    public static string MachineIdOf(string memberName)
    {
        var dash = memberName.LastIndexOf('-');
        return dash >= 0 && memberName.Length - dash - 1 == IdLength ? memberName[(dash + 1)..] : "";
    }

    /// <summary>The machine's name inside a member's name.</summary>
    public static string MachineNameOf(string memberName) =>
        MachineIdOf(memberName).Length > 0 ? memberName[..^(IdLength + 1)] : memberName;

    internal static string Shorten(string machineId) => machineId.Length <= IdLength ? machineId : machineId[..IdLength];
}
