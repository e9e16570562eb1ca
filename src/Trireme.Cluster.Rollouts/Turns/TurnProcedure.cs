using Microsoft.Extensions.Logging;
using Trireme.Client.Events;
using Trireme.Cluster.Drains;

namespace Trireme.Cluster.Turns;

/// <summary>Gives each machine of a reboot or settings rollout its turn, in which it runs an action.</summary>
internal sealed class TurnProcedure(
    IReadOnlyList<ITurnAction> actions,
    IEventRecorder events,
    TimeProvider time,
    ILogger logger
) : IRolloutProcedure
{
    public async Task<Rollout> AdvanceAsync(Rollout rollout, RolloutStep step, CancellationToken cancellationToken)
    {
        var next = await NextAsync(rollout, step, cancellationToken);
        foreach (var action in actions.Where(action => !next.IsActive && action.Kind == next.Kind))
        {
            await action.FinishAsync(next, step.Client, cancellationToken);
        }

        return next;
    }

    public void Announce(Rollout before, Rollout after)
    {
        if (before.Current is not { } was)
        {
            return;
        }

        var turn =
            after.TurnId == before.TurnId
                ? after.Turns.First(t => t.Machine == was.Machine)
                : was with
                {
                    Phase = TurnPhase.Failed,
                    Message = after.Message,
                };
        if (turn.Phase != was.Phase)
        {
            var text = $"{after.Kind} of {turn.Machine} ({after.Cause}): {after.Describe(turn)}";
            var hasFailed = turn.Phase == TurnPhase.Failed;
            logger.Log(hasFailed ? LogLevel.Error : LogLevel.Information, "{Progress}", text);
            events.OfNode(turn.Machine, hasFailed ? "Warning" : "Normal", $"{after.Kind}{turn.Phase}", text);
        }
    }

    private async Task<Rollout> NextAsync(Rollout rollout, RolloutStep step, CancellationToken cancellationToken)
    {
        if (rollout.IsRestoredAt(step.Rollouts.Stored.Revision))
        {
            if (rollout.Current is { } interrupted && step.Machines.Named(interrupted.Machine)?.Node is { } node)
            {
                await Cordon.ReleaseAsync(step.Client, node, cancellationToken);
            }

            return RolloutPlanner.Abandon(rollout, "the cluster was restored from a snapshot");
        }

        if (rollout is { State: RolloutState.Pending, IsCancelling: false })
        {
            var drain = new NodeDrain(step.Client, time);
            var plan = await RolloutPlan.CreateAsync(rollout, step.Machines, drain, cancellationToken);
            return plan.Obstacles.Count > 0
                ? rollout with
                {
                    State = RolloutState.Failed,
                    Message = string.Join("; ", plan.Obstacles),
                }
                : rollout with
                {
                    State = RolloutState.Running,
                    Turns = RolloutPlanner.TurnsOf(rollout, step.Machines),
                };
        }

        if (rollout.Current is not { } turn || (rollout.IsCancelling && !turn.IsInProgress))
        {
            return RolloutPlanner.End(rollout);
        }

        step.Timer.Observe($"{rollout.TurnId}/{turn.Machine}/{turn.Phase}");
        var runner = new TurnRunner(rollout, step, time);
        return RolloutPlanner.After(rollout, turn.Phase, await runner.StepAsync(turn, cancellationToken));
    }
}
