using Trireme.Api;
using Trireme.Client;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Drains;

namespace Trireme.Cluster.Turns;

/// <summary>Takes the current turn one step further. Every step can be repeated, by any server.</summary>
internal sealed class TurnRunner(Rollout rollout, RolloutStep step, TimeProvider time)
{
    public const string Withdrawn = "it is no longer needed, or its window has closed";

    private static readonly TimeSpan s_acknowledgeDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_acknowledgeTimeout = TimeSpan.FromSeconds(45);

    // Pod statuses from before the reboot need a moment to be corrected.
    private static readonly TimeSpan s_stableTime = TimeSpan.FromSeconds(5);

    private readonly NodeDrain _drain = new(step.Client, time);

    public async Task<Turn> StepAsync(Turn turn, CancellationToken cancellationToken)
    {
        var machine = step.Machines.Named(turn.Machine);
        Turn next;
        try
        {
            next = await AdvanceAsync(turn with { Message = null }, machine, cancellationToken);
        }
        catch (ApiException error) when (!error.IsConflict)
        {
            // A refusal, by a webhook for example, must be shown and must run into the timeout.
            next = turn with { Message = error.Message };
        }

        if (next.Phase == turn.Phase && step.Timer.Elapsed.TotalSeconds > rollout.TimeoutSeconds)
        {
            var state = rollout.Describe(turn with { Message = null });
            next = Fail(
                turn,
                $"still {state} after {rollout.TimeoutSeconds} s: {next.Message ?? "it has not reported back"}"
            );
        }

        if (next.Phase == turn.Phase)
        {
            return next;
        }

        // A machine that failed after it was told to reboot may be broken, or may still go down.
        var isUndone =
            next.HasEnded
            && (turn.Phase == TurnPhase.Draining || (turn.IsInProgress && next.Phase == TurnPhase.Skipped));
        if (rollout.IsReboot && isUndone && machine?.Node is { } node)
        {
            await Cordon.ReleaseAsync(step.Client, node, cancellationToken);
        }

        return next with
        {
            Since = time.GetUtcNow(),
            Drain = next.HasEnded ? null : next.Drain,
        };
    }

    private static Turn Fail(Turn turn, string reason) => turn with { Phase = TurnPhase.Failed, Message = reason };

    private static Turn Skip(Turn turn, string reason) => turn with { Phase = TurnPhase.Skipped, Message = reason };

    private async Task<Turn> AdvanceAsync(Turn turn, TurnMachine? machine, CancellationToken cancellationToken)
    {
        if (machine is null)
        {
            const string Gone = "it is no longer in the cluster";
            return turn.IsInProgress ? Fail(turn, Gone) : Skip(turn, Gone);
        }

        return turn.Phase switch
        {
            TurnPhase.Acting => AwaitResult(turn, machine),
            TurnPhase.Verifying => await VerifyAsync(turn, machine, cancellationToken),
            _ => await PrepareAsync(turn, machine, cancellationToken),
        };
    }

    private async Task<Turn> PrepareAsync(Turn turn, TurnMachine machine, CancellationToken cancellationToken)
    {
        if (WhySkip(turn, machine) is { } reason)
        {
            return Skip(turn, reason);
        }

        if (FindHold(turn) is { } hold)
        {
            step.Timer.Restart();
            return turn with { Message = hold };
        }

        if (machine.Report?.Acknowledged != rollout.TurnId)
        {
            const string Silent = "its supervisor is not responding";
            var timeout = machine is { Trouble: null, Report: not null } ? s_acknowledgeTimeout : s_acknowledgeDelay;
            return rollout.SkipsUnavailable && step.Timer.Elapsed > timeout
                ? Skip(turn, Silent)
                : turn with
                {
                    Message = step.Timer.Elapsed > s_acknowledgeDelay ? Silent : null,
                };
        }

        if (RolloutPlanner.FindObstacle(rollout, machine, step.Machines) is { } obstacle)
        {
            return Fail(turn, obstacle);
        }

        var drains = rollout.IsReboot && machine.Node is not null;
        return turn.Phase == TurnPhase.Draining && drains
            ? await DrainAsync(turn, machine, cancellationToken)
            : await GrantAsync(turn, drains ? TurnPhase.Draining : TurnPhase.Acting, machine, cancellationToken);
    }

    private string? WhySkip(Turn turn, TurnMachine machine) =>
        machine.Report switch
        {
            _ when rollout.IsCancelling => "cancelled",
            null => null,
            var report
                when rollout.Automatic
                    && report.Requests?.GetValueOrDefault(rollout.Kind)?.Argument != rollout.Argument => Withdrawn,
            var report when rollout.IsReboot && report.Boot != turn.Boot => "it has rebooted since the request",
            _ => null,
        };

    private string? FindHold(Turn turn)
    {
        if (step.IsPaused)
        {
            return DisruptionPolicy.PausedMessage;
        }

        var evacuating = step.Machines.FirstOrDefault(other =>
            other.Name != turn.Machine && other.Node is { } node && NodeEvacuation.IsInProgress(node, time.GetUtcNow())
        );
        return evacuating is null ? null : $"pods are moving off unhealthy node {evacuating.Name}";
    }

    private async Task<Turn> GrantAsync(
        Turn turn,
        TurnPhase phase,
        TurnMachine machine,
        CancellationToken cancellationToken
    )
    {
        var granted = turn with { Phase = phase };
        var obstacle = rollout.IsReboot ? await WhyNeededAsync(machine, cancellationToken) : null;
        if (obstacle is null && step.Gate is { } gate)
        {
            var verdict = await gate.TryGrantAsync(rollout, granted, machine.Member, cancellationToken);
            obstacle = verdict.IsAllowed ? null : verdict.Message;
        }

        return obstacle is null ? granted : turn with { Message = obstacle };
    }

    private async Task<string?> WhyNeededAsync(TurnMachine machine, CancellationToken cancellationToken)
    {
        // A bad kernel may take a while to crash.
        var rebooted = rollout.Turns.Where(t => t.Phase == TurnPhase.Done).Select(t => step.Machines.Named(t.Machine));
        if (rebooted.FirstOrDefault(other => other?.Trouble is not null) is { } relapsed)
        {
            return $"{relapsed.Name} has failed since its reboot: {relapsed.Trouble}";
        }

        var others = step.Machines.Where(other => other.IsServer && other.Name != machine.Name).ToList();
        if (machine.IsServer && others.Count > 0 && others.TrueForAll(other => other.Trouble is not null))
        {
            return $"no other server is healthy; {others[0].Name}: {others[0].Trouble}";
        }

        var cordoned = step
            .Machines.Where(other => other.Node?.Spec?.Unschedulable == true)
            .Select(other => other.Name);
        return await new StorageCheck(step.Client, time).WhyNeededAsync(machine.Name, cordoned, cancellationToken);
    }

    private async Task<Turn> DrainAsync(Turn turn, TurnMachine machine, CancellationToken cancellationToken)
    {
        var node = machine.Node!;
        var protectedPod = rollout.Automatic ? await _drain.FindProtectedAsync(machine.Name, cancellationToken) : null;
        var isWaitOver = step.Timer.Elapsed.TotalSeconds > rollout.TimeoutSeconds / 3.0;
        if (protectedPod is not null && (!protectedPod.WillEnd || isWaitOver))
        {
            return Skip(turn, protectedPod.Description);
        }

        if (turn.Drain is not { } plan)
        {
            if (!rollout.Force && await _drain.FindUnmanagedAsync(machine.Name, cancellationToken) is { } unmanaged)
            {
                return Fail(turn, unmanaged);
            }

            // The plan is stored before the first eviction, so that another server knows what has to come back.
            await Cordon.TakeAsync(
                step.Client,
                node,
                rollout.Automatic ? FailoverAnnotations.AutomaticReboot : "reboot",
                cancellationToken
            );
            var planned = await _drain.PlanAsync(machine.Name, cancellationToken);
            var isOnlyNode = step.Machines.Count(other => other.Node is not null) == 1;
            return turn with { Drain = isOnlyNode ? planned with { Pods = [] } : planned };
        }

        if (node.Spec?.Unschedulable != true)
        {
            return Fail(turn, "it was uncordoned during the drain");
        }

        // The cordon keeps new Jobs away while those that run finish. Nothing is evicted until then.
        if (protectedPod is not null)
        {
            return turn with { Message = protectedPod.Description };
        }

        return await _drain.StepAsync(node, plan, step.Timer.Elapsed, cancellationToken) is { } remaining
            ? turn with
            {
                Message = remaining,
            }
            : await GrantAsync(turn, TurnPhase.Acting, machine, cancellationToken);
    }

    private Turn AwaitResult(Turn turn, TurnMachine machine)
    {
        if (machine.Report is not { Result: { } result } report || result.Id != rollout.TurnId)
        {
            return turn with { Message = machine.Report?.WaitsFor ?? (rollout.IsReboot ? machine.Trouble : null) };
        }

        // After a quick reboot, the Node may still be Ready from before it.
        var isNodeCurrent = report.Boot.StartsWith(
            machine.Node?.Status?.NodeInfo?.BootID ?? "",
            StringComparison.Ordinal
        );
        return result.Phase switch
        {
            TurnPhase.Skipped => Skip(turn, result.Message ?? "it declined"),
            not TurnPhase.Done => Fail(turn, result.Message ?? "it gave no reason"),
            _ when machine.Trouble is { } trouble => turn with { Message = trouble },
            _ when !rollout.IsReboot => turn with { Phase = TurnPhase.Done },
            _ when report.Boot == turn.Boot => Fail(turn, "its boot ID has not changed"),
            _ when !isNodeCurrent => turn with { Message = "its kubelet has not reported since the reboot" },
            _ => turn with { Phase = TurnPhase.Verifying },
        };
    }

    private async Task<Turn> VerifyAsync(Turn turn, TurnMachine machine, CancellationToken cancellationToken)
    {
        var trouble = machine.Trouble;
        if (machine.Node is { } node && turn.Drain is { } plan)
        {
            await Cordon.ReleaseAsync(step.Client, node, cancellationToken);
            trouble ??= await _drain.FindUnrecoveredAsync(node, plan, turn.Since, cancellationToken);
        }

        return step.Timer.HasHeld(trouble is null, s_stableTime) || rollout.IsCancelling
            ? turn with
            {
                Phase = TurnPhase.Done,
                Message = trouble,
            }
            : turn with
            {
                Message = trouble,
            };
    }
}
