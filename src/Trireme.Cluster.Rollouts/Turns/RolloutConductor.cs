using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Drains;
using Trireme.Cluster.Membership;
using Trireme.Primitives;

namespace Trireme.Cluster.Turns;

/// <summary>Gives machines their turns. Every server runs one, and the one beside the etcd leader acts.</summary>
/// <remarks>All state is in the <see cref="RolloutStore"/>, whose writes are conditional.</remarks>
internal sealed class RolloutConductor(
    string machine,
    IApiClient admin,
    IEventRecorder events,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_quickInterval = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan s_activeInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_idleInterval = TimeSpan.FromSeconds(30);

    private readonly IApiClient _client = admin.Confirmed();
    private readonly RolloutStore _store = new(admin);
    private readonly PhaseTimer _timer = new(time);

    /// <summary>Probes the etcd members; empty with an external etcd.</summary>
    public required Func<CancellationToken, Task<IReadOnlyList<EtcdMember>>> ListMembersAsync { get; init; }

    public required Func<IPAddress, bool> IsApiReady { get; init; }

    /// <summary>Returns null with an external etcd.</summary>
    public required Func<TurnGate?> OpenGate { get; init; }

    /// <summary>A guess without I/O, which spares the other servers all work while no rollout is active.</summary>
    public Func<bool> MayLead { get; init; } = static () => true;

    public IReadOnlyList<ITurnAction> Actions { get; init; } = [];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                var stored = await StepAsync(cancellationToken);
                var interval = stored.Record.Latest switch
                {
                    not { IsActive: true } => s_idleInterval,
                    { IsReboot: false } when MayLead() => s_quickInterval,
                    _ => s_activeInterval,
                };
                await _store.WaitForChangeAsync(stored.Revision, interval, time, cancellationToken);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                logger.LogDebug("Failed to advance the rollout: {Error}", error.Message);
                await Task.Delay(s_activeInterval, time, cancellationToken);
            }
        }
    }

    /// <returns>The state before the step.</returns>
    internal async Task<StoredRollouts> StepAsync(CancellationToken cancellationToken)
    {
        var stored = await _store.LoadAsync(cancellationToken);
        var active = stored.Record.Latest is { IsActive: true } latest ? latest : null;
        if ((active is null && !MayLead()) || await SurveyIfLeadingAsync(cancellationToken) is not { } machines)
        {
            _timer.Restart();
            return stored;
        }

        await using var gate = OpenGate();
        await AddWitnessReportsAsync(machines, gate, cancellationToken);
        var next = active is null
            ? await StartRequestedAsync(stored, machines, gate, cancellationToken)
            : stored.Record.Update(await AdvanceAsync(active, stored.Revision, machines, gate, cancellationToken));
        if (active is not null && next.Latest is { IsActive: false } ended)
        {
            foreach (var action in Actions.Where(action => action.Kind == ended.Kind))
            {
                await action.FinishAsync(ended, _client, cancellationToken);
            }
        }

        if (next.ToJson() == stored.Record.ToJson() || await _store.TryWriteAsync(stored, next, cancellationToken))
        {
            Announce(active, next.Latest);
            await PublishAsync(next.Latest, machines, gate, cancellationToken);
        }

        return stored;
    }

    private static async Task AddWitnessReportsAsync(
        List<TurnMachine> machines,
        TurnGate? gate,
        CancellationToken cancellationToken
    )
    {
        for (var i = 0; i < machines.Count; i++)
        {
            if (gate is not null && machines[i] is { Node: null } witness)
            {
                var report = await WitnessTurnChannel.ReadReportAsync(gate.Store, witness.Name, cancellationToken);
                machines[i] = witness with { Report = report };
            }
        }
    }

    private static async Task PublishAsync(
        Rollout? rollout,
        List<TurnMachine> machines,
        TurnGate? gate,
        CancellationToken cancellationToken
    )
    {
        if (gate is null)
        {
            return;
        }

        if (machines.Exists(m => m.Node is null))
        {
            await WitnessTurnChannel.PublishAsync(gate.Store, rollout, cancellationToken);
        }

        await gate.ReserveAsync(rollout, cancellationToken);
    }

    private async Task<List<TurnMachine>?> SurveyIfLeadingAsync(CancellationToken cancellationToken)
    {
        var members = await ListMembersAsync(cancellationToken);
        if (members.Count > 0 && !members.Any(m => m.Status?.IsLeader == true && m.Describe() == machine))
        {
            return null;
        }

        var nodes = await _client.ListAsync<Node>(null, null, cancellationToken);
        var machines = TurnMachine.Survey(nodes.Items, members, IsApiReady);

        // With an external etcd, the first ready server acts.
        var first = machines.Find(m => m.IsServer && m.Node!.IsUp())?.Name ?? machine;
        return members.Count > 0 || first == machine ? machines : null;
    }

    private async Task<RolloutRecord> StartRequestedAsync(
        StoredRollouts stored,
        List<TurnMachine> machines,
        TurnGate? gate,
        CancellationToken cancellationToken
    )
    {
        // After 'kubectl uncordon' the mark must go, or the operator's next cordon would count as ours.
        foreach (var node in machines.Select(m => m.Node).OfType<Node>().Where(n => n.Spec?.Unschedulable != true))
        {
            await Cordon.ReleaseAsync(_client, node, cancellationToken);
        }

        if (RolloutPlanner.Requested(stored.Record, machines) is not { } rollout)
        {
            return stored.Record;
        }

        var isPaused = gate is not null && await gate.IsPausedAsync(cancellationToken);
        return isPaused || await _store.FindMaintenanceAsync(cancellationToken) is not null
            ? stored.Record
            : stored.Record.Start(rollout, stored.Revision);
    }

    private async Task<Rollout> AdvanceAsync(
        Rollout rollout,
        long revision,
        List<TurnMachine> machines,
        TurnGate? gate,
        CancellationToken cancellationToken
    )
    {
        if (rollout.IsRestoredAt(revision))
        {
            if (rollout.Current is { } interrupted && machines.Named(interrupted.Machine)?.Node is { } node)
            {
                await Cordon.ReleaseAsync(_client, node, cancellationToken);
            }

            return RolloutPlanner.Abandon(rollout, "the cluster was restored from a snapshot");
        }

        if (rollout is { State: RolloutState.Pending, IsCancelling: false })
        {
            var plan = await RolloutPlan.CreateAsync(
                rollout,
                machines,
                new NodeDrain(_client, time),
                cancellationToken
            );
            return plan.Obstacles.Count > 0
                ? rollout with
                {
                    State = RolloutState.Failed,
                    Message = string.Join("; ", plan.Obstacles),
                }
                : rollout with
                {
                    State = RolloutState.Running,
                    Turns = RolloutPlanner.TurnsOf(rollout, machines),
                };
        }

        if (rollout.Current is not { } turn || (rollout.IsCancelling && !turn.IsInProgress))
        {
            return RolloutPlanner.End(rollout);
        }

        _timer.Observe(rollout, turn);
        var runner = new TurnRunner(rollout, machines, _client, gate, _timer, time);
        return RolloutPlanner.After(rollout, turn.Phase, await runner.StepAsync(turn, cancellationToken));
    }

    private void Announce(Rollout? before, Rollout? after)
    {
        if (before?.Current is not { } was || after is null)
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
}
