using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Disruptions;

/// <summary>The actions that can take an etcd member, a control plane or a Ceph daemon out of service.</summary>
internal enum DisruptionKind
{
    Restart,
    Defragment,
    Rejoin,
    Remove,
    MoveLeader,

    /// <summary>Replaces Trireme's own processes. etcd keeps running, unless a nested restart is requested.</summary>
    Upgrade,

    /// <summary>Restarts etcd so that it reads a new CA bundle.</summary>
    Rotate,

    /// <summary>Stops or removes Ceph daemons, and leaves etcd alone. The action asks Ceph under the lock.</summary>
    Storage,

    /// <summary>Admits a machine to its turn in a rollout. A <see cref="TurnReservation"/> covers the rest.</summary>
    Turn,

    /// <summary>The last check of a machine that is about to reboot in its turn. It moves leadership away.</summary>
    Reboot,
}

/// <summary>An action that a loop or a command wants to run.</summary>
/// <param name="Kind">What it does.</param>
/// <param name="Target">The affected machine; for a leadership transfer, the new leader.</param>
/// <param name="Cause">Why it is wanted, as shown by <c>trireme status</c>.</param>
internal sealed record DisruptionRequest(DisruptionKind Kind, MachineRecord Target, string Cause)
{
    /// <summary>How long to wait for permission. The default outlasts the lock of a holder that crashed.</summary>
    public TimeSpan Timeout { get; init; } = DisruptionBoard.LockExpiry + TimeSpan.FromSeconds(2);

    /// <summary>The evidence for the action is that the target is down, so its return cancels the action.</summary>
    public bool OnlyIfDown { get; init; }

    /// <summary>A request to stop or remove Ceph daemons of any node. It does not wait: its loop asks again.</summary>
    public static DisruptionRequest ForStorage(string node, string cause) =>
        new(DisruptionKind.Storage, new MachineRecord("", new UriBuilder("node", node).Uri), cause)
        {
            Timeout = TimeSpan.Zero,
        };

    /// <summary>A request for the turn of a machine, which need not have a member. It does not wait either.</summary>
    public static DisruptionRequest ForTurn(string machine, EtcdMember? member, string cause)
    {
        var request = ForStorage(machine, cause) with { Kind = DisruptionKind.Turn };
        return member is null ? request : request with { Target = MachineRecord.Leaving(member) };
    }

    public EtcdMember? FindTarget(IReadOnlyList<EtcdMember> members)
    {
        // A member has no machine ID before its first start; only then does the address identify it.
        return members.FirstOrDefault(Target.Owns)
            ?? members.FirstOrDefault(m => MemberName.MachineIdOf(m.Name).Length == 0 && m.HasPeerUrl(Target.PeerUrl));
    }
}
