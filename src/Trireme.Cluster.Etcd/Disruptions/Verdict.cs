namespace Trireme.Cluster.Disruptions;

internal enum Decision
{
    Allow,
    Wait,
    Refuse,
}

/// <summary>Reason codes. Their names appear in <c>trireme status -o json</c> and must not change.</summary>
internal enum VerdictReason
{
    QuorumSafe,
    NoRedundancy,
    NoQuorum,
    WritesRejected,
    Paused,
    Locked,
    QuorumAtRisk,
    MemberUnavailable,
    MemberJoining,
    MemberRecovered,
    NotAMember,
    LastVoter,
    Reserved,
}

/// <summary>The policy's answer to a request.</summary>
internal sealed record Verdict(Decision Decision, VerdictReason Reason, string Message)
{
    public bool IsAllowed => Decision == Decision.Allow;

    /// <summary>False for recovery while etcd cannot store the lock.</summary>
    public bool NeedsLock { get; init; } = true;

    public static Verdict Allow(VerdictReason reason, string message) => new(Decision.Allow, reason, message);

    public static Verdict Wait(VerdictReason reason, string message) => new(Decision.Wait, reason, message);

    public static Verdict Refuse(VerdictReason reason, string message) => new(Decision.Refuse, reason, message);
}
