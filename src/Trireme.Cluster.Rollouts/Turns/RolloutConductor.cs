using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Drains;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Turns;

/// <summary>Advances one rollout at a time. Every server runs one, and the one beside the etcd leader acts.</summary>
/// <remarks>All state is in the <see cref="RolloutStore"/>, whose writes are conditional.</remarks>
internal sealed class RolloutConductor(
    string machine,
    IApiClient admin,
    IEventRecorder events,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_settingsInterval = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan s_upgradeInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_activeInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_slowInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_idleInterval = TimeSpan.FromSeconds(30);

    private readonly IApiClient _client = admin.Confirmed();
    private readonly RolloutStore _store = new(admin);
    private readonly PhaseTimer _timer = new(time);

    /// <summary>Probes the etcd members; empty with an external etcd.</summary>
    public required Func<CancellationToken, Task<IReadOnlyList<EtcdMember>>> ListMembersAsync { get; init; }

    public required Func<IPAddress, bool> IsApiReady { get; init; }

    /// <summary>Returns null with an external etcd.</summary>
    public required Func<TurnGate?> OpenGate { get; init; }

    /// <summary>This server's CAs and keys.</summary>
    public required PkiDirectory Pki { get; init; }

    /// <summary>A guess without I/O, which spares the other servers all work while no rollout is active.</summary>
    public Func<bool> MayLead { get; init; } = static () => true;

    public IReadOnlyList<ITurnAction> Actions { get; init; } = [];

    /// <summary>Spares reads while it runs, and wakes the conductor.</summary>
    public ObjectWatch<ConfigMap> OrderWatch { get; init; } = RolloutTopic.Upgrade.CreateWatch(time, logger);

    /// <inheritdoc cref="OrderWatch"/>
    public ObjectWatch<ConfigMap> PlanWatch { get; init; } = RolloutTopic.Rotation.CreateWatch(time, logger);

    private (string? Order, string? Plan) WatchedVersions =>
        (OrderWatch.Current?.Value?.Metadata.ResourceVersion, PlanWatch.Current?.Value?.Metadata.ResourceVersion);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var retries = new RetryLog("advance rollouts", time, logger);
        while (true)
        {
            try
            {
                var versions = WatchedVersions;
                var rollouts = await StepAsync(cancellationToken);
                retries.Succeeded();
                await WaitAsync(rollouts, versions, cancellationToken);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                retries.Failed(error);
                await Task.Delay(s_activeInterval, time, cancellationToken);
            }
        }
    }

    /// <returns>The state before the step.</returns>
    internal async Task<RolloutSet> StepAsync(CancellationToken cancellationToken)
    {
        var stored = await _store.LoadAsync(cancellationToken);
        var watched = new RolloutSet(
            stored,
            await OrderWatch.FindAsync(_client, cancellationToken),
            await PlanWatch.FindAsync(_client, cancellationToken)
        );
        var members = watched.Queue.Count > 0 || MayLead() ? await ListMembersAsync(cancellationToken) : null;
        if (members is null || (members.Count > 0 && !members.Any(IsOwnLeader)))
        {
            _timer.Restart();
            return watched;
        }

        // A machine reports that it is changing before it reads its instruction for the last time, so Nodes come last.
        var rollouts = watched.Next is null ? watched : await RolloutStore.AddAsync(stored, _client, cancellationToken);
        var nodes = await _client.ListAsync<Node>(null, null, cancellationToken);
        var machines = TurnMachine.Survey(nodes.Items, members, IsApiReady);

        // With an external etcd, the first ready server acts.
        if (members.Count == 0 && (machines.Find(m => m.IsServer && m.Node!.IsUp())?.Name ?? machine) != machine)
        {
            _timer.Restart();
            return rollouts;
        }

        await using var gate = OpenGate();
        await AddWitnessReportsAsync(machines, gate, cancellationToken);
        await ActAsync(new RolloutStep(rollouts, machines, members, _client, gate, _timer), cancellationToken);
        return rollouts;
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
                var report = await RolloutTopic.Turns.ReadWitnessAsync(gate.Store, witness.Name, cancellationToken);
                machines[i] = witness with { Report = TurnJson.TryRead(report, TurnJson.Default.TurnReport) };
            }
        }
    }

    private static async Task<bool> IsPausedAsync(RolloutStep step, CancellationToken cancellationToken) =>
        step.Gate is { } gate && await gate.IsPausedAsync(cancellationToken);

    private static async Task PublishAsync(Rollout? rollout, RolloutStep step, CancellationToken cancellationToken)
    {
        if (step.Gate is not { } gate)
        {
            return;
        }

        if (step.Witnesses.Any())
        {
            var copy = new RolloutRecord { Latest = rollout }.ToJson();
            await RolloutTopic.Turns.TellWitnessesAsync(gate.Store, copy, cancellationToken);
        }

        await gate.ReserveAsync(rollout, cancellationToken);
    }

    private bool IsOwnLeader(EtcdMember member) => member.Status?.IsLeader == true && member.Describe() == machine;

    private IRolloutProcedure ProcedureOf(Rollout rollout) =>
        rollout.Kind switch
        {
            Rollout.Upgrade => new UpgradeProcedure(machine, IsApiReady, events, logger),
            Rollout.CaRotation => new RotationProcedure(Pki, logger),
            _ => new TurnProcedure(Actions, events, time, logger),
        };

    private async Task ActAsync(RolloutStep step, CancellationToken cancellationToken)
    {
        var (rollouts, record) = (step.Rollouts, step.Rollouts.Record);
        Action? announce = null;
        if (rollouts.Next is { } before)
        {
            var procedure = ProcedureOf(before);
            var after = await AdvanceAsync(procedure, before, step, cancellationToken);
            (record, announce) = (record.Update(after), () => procedure.Announce(before, after));
        }

        if (rollouts.Queue.Count == 0)
        {
            record = await StartRequestedAsync(record, step, cancellationToken);
        }

        var isUnchanged = record.ToJson() == rollouts.Record.ToJson();
        if (isUnchanged || await _store.TryWriteAsync(rollouts.Stored, record, cancellationToken))
        {
            announce?.Invoke();
            await PublishAsync(record.Latest, step, cancellationToken);
        }
    }

    private async Task<Rollout> AdvanceAsync(
        IRolloutProcedure procedure,
        Rollout rollout,
        RolloutStep step,
        CancellationToken cancellationToken
    )
    {
        var isPaused = await IsPausedAsync(step, cancellationToken);
        try
        {
            return await procedure.AdvanceAsync(rollout, step with { IsPaused = isPaused }, cancellationToken);
        }
        catch (ApiException error) when (rollout.HasOwnInstruction && !error.IsConflict)
        {
            // A refusal, by a webhook for example, repeats until somebody sees it.
            logger.LogDebug("The {Rollout} cannot advance: {Error}", rollout.Title, error.Message);
            return rollout with { State = RolloutState.Running, Message = error.Message };
        }
    }

    private async Task<RolloutRecord> StartRequestedAsync(
        RolloutRecord record,
        RolloutStep step,
        CancellationToken cancellationToken
    )
    {
        // After 'kubectl uncordon' the mark must go, or the operator's next cordon would count as ours.
        foreach (var node in step.Nodes.Where(node => node.Spec?.Unschedulable != true))
        {
            await Cordon.ReleaseAsync(_client, node, cancellationToken);
        }

        return
            RolloutPlanner.Requested(record, step.Machines) is { } rollout
            && !await IsPausedAsync(step, cancellationToken)
            ? record.Start(rollout, step.Rollouts.Stored.Revision)
            : record;
    }

    private async Task WaitAsync(
        RolloutSet rollouts,
        (string? Order, string? Plan) versions,
        CancellationToken cancellationToken
    )
    {
        var interval = rollouts.Running switch
        {
            null => s_idleInterval,
            { Kind: Rollout.CaRotation } => s_slowInterval,
            { Kind: Rollout.Settings } when MayLead() => s_settingsInterval,
            { Kind: Rollout.Upgrade } when MayLead() => s_upgradeInterval,
            _ => s_activeInterval,
        };
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var change = _store.WaitForChangeAsync(rollouts.Stored.Revision, interval, time, stop.Token);
        while (await Task.WhenAny(change, Polling.NextAsync(s_slowInterval, time, CancellationToken.None)) != change)
        {
            if (WatchedVersions != versions)
            {
                await stop.CancelAsync();
                await change.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                return;
            }
        }

        await change;
    }
}
