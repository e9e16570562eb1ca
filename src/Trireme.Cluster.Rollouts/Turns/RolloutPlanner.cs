using Trireme.Cluster.Drains;

namespace Trireme.Cluster.Turns;

/// <summary>The decisions about a rollout as a whole. Pure functions.</summary>
internal static class RolloutPlanner
{
    public const string NoReport = "its supervisor has not reported: start it, or upgrade Trireme";

    private const int RedundantVoters = 3;

    /// <summary>The turns of a pending rollout. A reboot keeps the order in which machines were named.</summary>
    public static List<Turn> TurnsOf(Rollout rollout, IReadOnlyList<TurnMachine> machines)
    {
        var all = InOrder(rollout, machines).Select(machine => machine.Name);
        var named = rollout.Turns.Select(turn => turn.Machine);
        var names = rollout switch
        {
            { Turns.Count: 0 } => all,
            { IsReboot: true } => named,
            _ => all.Intersect(named),
        };
        return [.. names.Distinct().Select(name => new Turn(name) { Boot = machines.Named(name)?.Report?.Boot })];
    }

    public static TurnMachine? Named(this IReadOnlyList<TurnMachine> machines, string name) =>
        machines.FirstOrDefault(machine => machine.Name == name);

    /// <summary>Why a machine cannot have a turn, however long it waits; null if it can.</summary>
    public static string? FindObstacle(Rollout rollout, TurnMachine machine, IReadOnlyList<TurnMachine> machines)
    {
        if (rollout.IsReboot && machine.Report is not { RebootObstacle: null })
        {
            return machine.Report?.RebootObstacle ?? NoReport;
        }

        var costsQuorum = machine.IsVoter && machines.Count(m => m.IsVoter) < RedundantVoters;
        var isOnlyServer = machine.IsServer && machines.Count(m => m.IsServer) == 1;
        var loss = isOnlyServer ? "it is the only server" : "etcd has no quorum without it";
        return (costsQuorum || isOnlyServer) && !rollout.AllowsDowntime
            ? $"{loss}: use --allow-downtime to accept an outage of the API"
            : null;
    }

    /// <summary>The rollout after its current turn, which was in <paramref name="before"/>, has changed.</summary>
    public static Rollout After(Rollout rollout, TurnPhase before, Turn turn)
    {
        var next = rollout.With(turn);
        if (turn.Phase != TurnPhase.Failed)
        {
            return next;
        }

        var reason = $"{turn.Machine}: {turn.Message}";
        if (rollout.IsReverting)
        {
            return next with { Message = $"{rollout.Message}; the rollback failed on {reason}" };
        }

        var changed = next
            .Turns.Where(t => t.Phase == TurnPhase.Done || (t == turn && before != TurnPhase.Waiting))
            .ToList();
        return rollout.RevertArgument is null || changed.Count == 0
            ? next with
            {
                State = RolloutState.Failed,
                Message = reason,
            }
            : next with
            {
                IsReverting = true,
                IsCancelling = false,
                SkipsUnavailable = true,
                Message = reason,
                Turns = [.. changed.Select(t => new Turn(t.Machine)).Reverse()],
            };
    }

    /// <summary>Ends a rollout in which no turn is in progress.</summary>
    public static Rollout End(Rollout rollout) =>
        rollout with
        {
            State = rollout switch
            {
                { IsReverting: true } => RolloutState.Failed,
                { IsCancelling: true } => RolloutState.Cancelled,
                _ => RolloutState.Done,
            },
        };

    /// <summary>Ends a rollout without waiting for the turn in progress.</summary>
    public static Rollout Abandon(Rollout rollout, string reason)
    {
        var ended = rollout with { State = RolloutState.Cancelled, Message = reason };
        return rollout.Current is { IsInProgress: true } turn
            ? ended.With(turn with { Phase = TurnPhase.Skipped, Message = reason, Drain = null })
            : ended;
    }

    /// <summary>A rollout for the machines that request the same thing; null if none may start.</summary>
    public static Rollout? Requested(RolloutRecord record, IReadOnlyList<TurnMachine> machines)
    {
        // An update that breaks one machine must not reach the next.
        var mayReboot =
            record.RebootFailure is null
            && machines.All(m => m.Trouble is null && (m.Node is null || !Cordon.IsOurs(m.Node)));
        foreach (var kind in mayReboot ? [Rollout.Settings, Rollout.Reboot] : new[] { Rollout.Settings })
        {
            var rollout = new Rollout
            {
                Id = Rollout.NewId(),
                Kind = kind,
                Cause = "",
                Automatic = true,
                SkipsUnavailable = true,
                AllowsDowntime = kind != Rollout.Reboot,
            };
            var requests = InOrder(rollout, machines).GroupBy(m => NewRequestOf(m, rollout), m => new Turn(m.Name));
            if (requests.FirstOrDefault(group => group.Key is not null) is { Key: { } wanted } turns)
            {
                return rollout with
                {
                    Cause = wanted.Cause,
                    Argument = wanted.Argument,
                    KeepsEtcdRunning = wanted.KeepsEtcdRunning,
                    Turns = [.. turns],
                };
            }
        }

        return null;

        TurnRequest? NewRequestOf(TurnMachine machine, Rollout draft) =>
            machine.Report?.Requests?.GetValueOrDefault(draft.Kind) is { } request
            && request.Argument != record.Attempts.GetValueOrDefault(RolloutRecord.AttemptKey(draft.Kind, machine.Name))
            && MayRequest(draft with { KeepsEtcdRunning = request.KeepsEtcdRunning }, machine, machines)
                ? request
                : null;
    }

    // Somebody is working on a cordoned machine. A request that the gate would block must not use up its attempt.
    private static bool MayRequest(Rollout rollout, TurnMachine machine, IReadOnlyList<TurnMachine> machines) =>
        machine.Trouble is null
        && !(rollout.IsReboot && machine.Node?.Spec?.Unschedulable == true)
        && !(
            machine.IsVoter && !rollout.KeepsEtcdRunning && machines.Any(other => other.Member is { IsHealthy: false })
        )
        && FindObstacle(rollout, machine, machines) is null;

    // A bad kernel should hit a worker first, while settings reach the control plane before its clients.
    private static IEnumerable<TurnMachine> InOrder(Rollout rollout, IReadOnlyList<TurnMachine> machines) =>
        machines.OrderBy(machine =>
            machine switch
            {
                { Node: null } => 1,
                { IsServer: true } => machine.IsLeader ? 3 : 2,
                _ => rollout.IsReboot ? 0 : 4,
            }
        );
}
