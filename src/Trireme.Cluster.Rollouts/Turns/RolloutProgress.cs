using Trireme.Cluster.Authorities;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Turns;

/// <summary>Describes an upgrade order or a CA plan as a rollout.</summary>
internal static class RolloutProgress
{
    // Longer than a machine takes to try a binary in vain and roll back.
    private const int UpgradeTimeoutSeconds = 5 * 60;

    /// <summary>What the order alone tells.</summary>
    public static Rollout Of(UpgradeOrder order) =>
        new()
        {
            Id = order.Id,
            Kind = Rollout.Upgrade,
            Cause = $"to {order.Program.Describe()}",
            TimeoutSeconds = UpgradeTimeoutSeconds,
            State = order switch
            {
                { State: UpgradeState.Rolling } => RolloutState.Running,
                { State: UpgradeState.Done } => RolloutState.Done,
                { Reason: UpgradeOrder.Cancelled } => RolloutState.Cancelled,
                _ => RolloutState.Failed,
            },
            Message = order.Reason == UpgradeOrder.Cancelled ? null : order.Reason,
            Turns = order.Turn is { } turn ? [new Turn(turn.Machine) { Phase = TurnPhase.Acting }] : [],
        };

    /// <summary>With a turn for each machine, in the order in which they are next.</summary>
    public static Rollout Of(UpgradeOrder order, IReadOnlyList<UpgradeMachine> machines)
    {
        var left = UpgradePlanner.Turns(order.Target(), machines).ToList();
        var turns = machines
            .Select(machine => TurnOf(machine, order, left))
            .OrderByDescending(turn => turn.HasEnded)
            .ThenByDescending(turn => turn.IsInProgress)
            .ThenBy(turn => left.FindIndex(next => next.Machine == turn.Machine));
        return Of(order) with { Turns = [.. turns] };
    }

    /// <summary>What the plan alone tells.</summary>
    public static Rollout Of(AuthorityPlan plan) =>
        new()
        {
            Id = $"ca-{plan.Revision}",
            Kind = Rollout.CaRotation,
            Cause = $"revision {plan.Revision}: {RotationProgress.Describe(plan)}",
            State = plan switch
            {
                { IsSettled: false } => RolloutState.Running,
                { IsCancelled: true } => RolloutState.Cancelled,
                _ => RolloutState.Done,
            },
        };

    /// <summary>With a turn for each machine. It lasts until all of them have applied the last revision.</summary>
    public static Rollout Of(AuthorityPlan plan, IEnumerable<TurnMachine> machines, IReadOnlyList<string> awaited)
    {
        var turns = machines.Select(machine =>
            awaited.Contains(machine.Name)
                ? new Turn(machine.Name) { Phase = TurnPhase.Acting, Message = machine.Trouble }
                : new Turn(machine.Name) { Phase = TurnPhase.Done }
        );
        var rollout = Of(plan) with { Turns = [.. turns] };
        return awaited.Count == 0 ? rollout : rollout with { State = RolloutState.Running };
    }

    private static Turn TurnOf(UpgradeMachine machine, UpgradeOrder order, List<UpgradeTurn> left)
    {
        var parts = left.FindAll(turn => turn.Machine == machine.Name);
        (TurnPhase Phase, string? Message) state = machine switch
        {
            _ when machine.Report?.Failure?.Order == order.Id => (TurnPhase.Failed, null),
            _ when order.Turn?.Machine == machine.Name => (TurnPhase.Acting, null),
            { TakesPart: false } => (TurnPhase.Skipped, machine.Trouble ?? "it has not reported its version"),
            _ when parts.Count == 0 => (TurnPhase.Done, null),
            { IsServer: true } when parts.Count == 1 => (TurnPhase.Waiting, "one of two steps is done"),
            _ => (TurnPhase.Waiting, null),
        };
        return new Turn(machine.Name) { Phase = state.Phase, Message = state.Message };
    }
}
