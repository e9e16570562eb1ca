using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Disruptions;

/// <summary>Decides whether a disruptive action is safe now. A pure function of its arguments.</summary>
internal static class DisruptionPolicy
{
    public const string PausedMessage = "automation is paused; run 'trireme automation resume'";

    private const int RedundantVoters = 3;

    private static readonly Verdict s_safe = Verdict.Allow(VerdictReason.QuorumSafe, "etcd keeps its quorum");

    public static Verdict Decide(DisruptionRequest request, bool isAutomatic, ClusterView view)
    {
        if (isAutomatic && view.IsPaused)
        {
            return Verdict.Wait(VerdictReason.Paused, PausedMessage);
        }

        if (view.Holder is { } holder)
        {
            var message = $"{holder.Machine} holds the disruption lock ({holder.Action} {holder.Target})";
            return Verdict.Wait(VerdictReason.Locked, message);
        }

        if (request.Kind == DisruptionKind.Storage)
        {
            return ForStorage(view);
        }

        var target = request.FindTarget(view.Members);
        if (request.OnlyIfDown && target is { IsHealthy: true })
        {
            return Verdict.Refuse(VerdictReason.MemberRecovered, $"etcd member {target.Describe()} is healthy again");
        }

        if (view.RejectsWrites && Quorum.Of(view.Members).IsHeld)
        {
            return DuringAlarm(request.Kind, isAutomatic, target, view) with { NeedsLock = false };
        }

        if (view is { IsReadable: true, Turn: { } turn })
        {
            return DuringTurn(request.Kind, isAutomatic, target, turn, view);
        }

        return view.IsReadable
            ? WithQuorum(request.Kind, target, view)
            : WithoutQuorum(request.Kind, isAutomatic, target);
    }

    // Ceph's checks only hold if nobody else acts meanwhile, so this kind never runs without the lock.
    private static Verdict ForStorage(ClusterView view) =>
        view switch
        {
            { IsReadable: false } => Verdict.Wait(VerdictReason.NoQuorum, "etcd has no quorum"),
            { RejectsWrites: true } => Verdict.Wait(VerdictReason.WritesRejected, "etcd rejects writes"),
            _ => s_safe,
        };

    private static Verdict DuringTurn(
        DisruptionKind kind,
        bool isAutomatic,
        EtcdMember? target,
        TurnReservation turn,
        ClusterView view
    )
    {
        var isOwn = target?.Describe() == turn.Machine;
        var isOtherMaintenance = kind is DisruptionKind.Defragment or DisruptionKind.Upgrade or DisruptionKind.Rotate;
        var isTakenForFailed = isOwn && isAutomatic && kind == DisruptionKind.Remove;
        var wouldLead = isOwn && turn.MayBeDown && kind == DisruptionKind.MoveLeader;
        if (isOtherMaintenance || isTakenForFailed || wouldLead)
        {
            return Verdict.Wait(VerdictReason.Reserved, $"{turn.Machine} has its turn in a {turn.Purpose}");
        }

        // The machine's vote cannot be relied on. Repairing a member that is already down takes no vote away.
        var countsAsDown = turn.MayBeDown && !isOwn && target is { IsHealthy: true };
        var members = view.Members.Select(m =>
            countsAsDown && m.Describe() == turn.Machine ? m with { IsHealthy = false } : m
        );
        return WithQuorum(kind, target, view with { Members = [.. members] });
    }

    private static Verdict DuringAlarm(DisruptionKind kind, bool isAutomatic, EtcdMember? target, ClusterView view)
    {
        // Writes have stopped already, and only this brings them back.
        if (kind == DisruptionKind.Defragment)
        {
            return Verdict.Allow(VerdictReason.WritesRejected, "etcd already rejects writes");
        }

        // Without a lock, two machines could each stop a healthy member. Rejoins cannot: only a minority is outvoted.
        var isOptional = kind is not (DisruptionKind.Rejoin or DisruptionKind.MoveLeader);
        return isAutomatic && isOptional && target is not { IsHealthy: false }
            ? Verdict.Wait(VerdictReason.WritesRejected, "etcd has an alarm and rejects writes")
            : WithQuorum(kind, target, view);
    }

    private static Verdict WithoutQuorum(DisruptionKind kind, bool isAutomatic, EtcdMember? target)
    {
        // Silence may be the requester's own fault, so automation needs the member's word that it has no leader.
        var reportsNoLeader = target is { IsHealthy: false, Status: not null };
        var isOutOfService = isAutomatic ? reportsNoLeader : target is { IsHealthy: false };
        return kind == DisruptionKind.Restart && isOutOfService
            ? Verdict.Allow(VerdictReason.NoQuorum, "etcd has no quorum to lose") with
            {
                NeedsLock = false,
            }
            : Verdict.Wait(VerdictReason.NoQuorum, "etcd has no quorum; start the servers that are down");
    }

    private static Verdict WithQuorum(DisruptionKind kind, EtcdMember? target, ClusterView view)
    {
        var isTurn = kind is DisruptionKind.Turn or DisruptionKind.Reboot;
        if (target is null && isTurn)
        {
            return s_safe;
        }

        var needsMember = kind is not (DisruptionKind.Upgrade or DisruptionKind.Rejoin);
        if (target is null && needsMember)
        {
            return Verdict.Refuse(VerdictReason.NotAMember, "the machine is not an etcd member");
        }

        if (kind == DisruptionKind.MoveLeader)
        {
            return view.IsAvailable(target!) ? s_safe : Unavailable(target!);
        }

        var voters = view.Members.Where(m => !m.IsLearner).ToList();
        var others = voters.Where(m => m.Id != target?.Id).ToList();
        var discardsMember = kind is DisruptionKind.Remove or DisruptionKind.Rejoin;
        if (discardsMember && others.Count == 0)
        {
            return Verdict.Refuse(VerdictReason.LastVoter, "it is the only voting etcd member");
        }

        // Maintenance can wait for a healthy cluster. A repair cannot, so it only has to leave a quorum.
        var isMaintenance =
            isTurn || kind is DisruptionKind.Defragment or DisruptionKind.Upgrade or DisruptionKind.Rotate;
        var unavailable = others.Find(m => !view.IsAvailable(m));
        if (isMaintenance && unavailable is not null)
        {
            return Unavailable(unavailable);
        }

        // A member that lags may be sent a snapshot, which must not arrive during defragmentation.
        if (kind == DisruptionKind.Defragment && !view.IsAvailable(target!))
        {
            return Unavailable(target!);
        }

        var votersAfter = kind == DisruptionKind.Remove ? others.Count : voters.Count;
        var remaining = new Quorum(votersAfter, others.Count(view.IsAvailable));
        if (remaining.IsHeld)
        {
            return s_safe;
        }

        var waitingCannotHelp = voters.Count < RedundantVoters && unavailable is null;
        return waitingCannotHelp ? WithoutRedundancy(kind, view) : AtRisk(remaining);
    }

    private static Verdict WithoutRedundancy(DisruptionKind kind, ClusterView view)
    {
        if (kind == DisruptionKind.Rejoin)
        {
            return Verdict.Refuse(VerdictReason.NoRedundancy, "the other etcd member alone is not a majority");
        }

        return view.Members.FirstOrDefault(m => m.IsLearner) is { } learner
            ? Verdict.Wait(VerdictReason.MemberJoining, $"etcd member {learner.Describe()} is still joining")
            : Verdict.Allow(VerdictReason.NoRedundancy, "with fewer than three voters, writes pause while one is away");
    }

    private static Verdict Unavailable(EtcdMember member) =>
        Verdict.Wait(VerdictReason.MemberUnavailable, $"etcd member {member.Describe()} is down or lags behind");

    private static Verdict AtRisk(Quorum remaining) =>
        Verdict.Wait(
            VerdictReason.QuorumAtRisk,
            $"etcd would lose its quorum: {remaining.Healthy} of {remaining.Voters} members would be left, "
                + $"and {remaining.Needed} are needed"
        );
}
