using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Disruptions;

/// <summary>Everything that the policy knows of the cluster.</summary>
/// <param name="Members">The probed members; empty when none answered.</param>
internal sealed record ClusterView(IReadOnlyList<EtcdMember> Members)
{
    /// <summary>Whether a linearizable read succeeded, which proves a quorum even when probes time out.</summary>
    public bool IsReadable { get; init; } = true;

    /// <summary>The monotonic timestamp at which the probes were sent.</summary>
    public long ObservedAt { get; init; }

    public bool IsPaused { get; init; }

    /// <summary>Another action that holds the lock.</summary>
    public ActionRecord? Holder { get; init; }

    public TurnReservation? Turn { get; init; }

    /// <summary>
    /// The Raft index that a member must have applied to count as available. A member that is being defragmented by
    /// an older release or by etcdctl holds no lock and may answer probes, but it applies nothing.
    /// </summary>
    public long RequiredIndex { get; init; }

    /// <summary>Whether etcd has an alarm. A member without a leader may still report one that was cleared.</summary>
    public bool RejectsWrites => Members.Any(m => m.IsHealthy && m.Status is { IsFull: true } or { IsCorrupt: true });

    public long CommitIndex => Members.Select(m => m.Status?.RaftIndex ?? 0).DefaultIfEmpty().Max();

    public bool IsAvailable(EtcdMember member) =>
        member.IsHealthy && (member.Status?.AppliedIndex ?? 0) >= RequiredIndex;
}
