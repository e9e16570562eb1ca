using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Machines;
using Trireme.Client;
using Trireme.Cluster.Drains;
using Trireme.Cluster.Membership;
using Trireme.Primitives;

namespace Trireme.Cluster.Turns;

/// <summary>What <c>trireme reboot</c> does. It needs only the API.</summary>
public sealed class RebootAdmin(IApiClient client, TimeProvider time)
{
    private readonly RolloutStore _store = new(client);

    public async Task<RebootStatus> ReadAsync(CancellationToken cancellationToken) =>
        RebootStatus.Of(await _store.PeekAsync(cancellationToken), await ListNodesAsync(cancellationToken));

    /// <summary>Checks a reboot and changes nothing.</summary>
    public async Task<RolloutPlan> PlanAsync(Rollout rollout, CancellationToken cancellationToken)
    {
        var machines = await SurveyAsync(rollout, cancellationToken);
        var drain = new NodeDrain(client, time);
        var plan = await RolloutPlan.CreateAsync(rollout, machines, drain, cancellationToken);
        var warnings = machines.Where(m => m.Trouble is not null).Select(m => $"{m.Name}: {m.Trouble}").ToList();
        foreach (var turn in plan.Turns)
        {
            var refusals = turn.Evictions.Count > 0 ? await drain.PreviewAsync(turn.Machine, cancellationToken) : [];
            var storage = await new StorageCheck(client, time).WhyNeededAsync(turn.Machine, [], cancellationToken);
            warnings.AddRange(refusals.Append(storage).OfType<string>().Select(reason => $"{turn.Machine}: {reason}"));
        }

        var conflict = (await _store.PeekAllAsync(cancellationToken)).Conflict;
        return plan with
        {
            Warnings = warnings,
            Obstacles = conflict is null ? plan.Obstacles : [conflict, .. plan.Obstacles],
        };
    }

    /// <summary>Starts a reboot, unless the same one is in progress. Returns the one to follow.</summary>
    /// <exception cref="PhaseException">A name is unknown, or other maintenance is in progress.</exception>
    public async Task<Rollout> StartAsync(Rollout rollout, CancellationToken cancellationToken)
    {
        var machines = await SurveyAsync(rollout, cancellationToken);
        if (
            await _store.ReadAsync(cancellationToken)
                is { IsActive: true, IsReboot: true, IsCancelling: false, Automatic: false } active
            && NamesOf(active).SetEquals(NamesOf(rollout))
        )
        {
            return active;
        }

        await _store.StartAsync(rollout, cancellationToken);
        return rollout;

        HashSet<string> NamesOf(Rollout other) => [.. RolloutPlanner.TurnsOf(other, machines).Select(t => t.Machine)];
    }

    /// <summary>Stops the active reboot, then uncordons what reboots have cordoned and forgets a failure.</summary>
    /// <param name="force">Whether to stop without waiting for the servers, or for a machine to come back.</param>
    /// <param name="progress">Receives lines for people.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task CancelAsync(bool force, Action<string> progress, CancellationToken cancellationToken)
    {
        if ((await _store.ChangeAsync(Stop, cancellationToken)).Latest is { IsActive: true, IsReboot: true } active)
        {
            progress("Cancelling. A machine that is rebooting is awaited; use --force if it will not come back.");
            if (
                await _store.FollowAsync(active.Id, progress, time, cancellationToken) is { State: RolloutState.Failed }
            )
            {
                return; // The operator has not seen this failure yet.
            }
        }

        foreach (var node in (await ListNodesAsync(cancellationToken)).Where(Cordon.IsOurs))
        {
            await Cordon.ReleaseAsync(client, node, cancellationToken);
            progress($"{node.Metadata.Name}: uncordoned");
        }

        await _store.ChangeAsync(record => record with { RebootFailure = null }, cancellationToken);

        RolloutRecord Stop(RolloutRecord record) =>
            record.Latest switch
            {
                not { IsActive: true, IsReboot: true } => record,
                var rollout when force => record.Update(RolloutPlanner.Abandon(rollout, "cancelled with --force")),
                var rollout => record.Update(rollout with { IsCancelling = true }),
            };
    }

    private static EtcdMember MemberOf(StoreMember facts) =>
        new(0, MemberName.For(facts.Machine, $"{Guid.Empty:N}"), [], facts.IsLearner, facts.IsHealthy)
        {
            Status = new EtcdMemberStatus(facts.IsLeader, "", 0, 0),
        };

    private static List<TurnMachine> ServersOf(IReadOnlyList<Node> nodes) =>
        TurnMachine.Survey(nodes, [], _ => true).FindAll(machine => machine.IsServer);

    private static string? FindUnready(IReadOnlyList<Node> nodes)
    {
        var servers = ServersOf(nodes);
        var ready = servers.FindAll(server => server.Node!.IsUp());
        if (servers.Count > 0 && ready.Count == 0)
        {
            return "no server is ready";
        }

        return ready.Find(server => server.Report is null) is { } silent ? $"{silent.Name} has not reported yet" : null;
    }

    private async Task<IReadOnlyList<Node>> ListNodesAsync(CancellationToken cancellationToken) =>
        (await client.ListAsync<Node>(null, null, cancellationToken)).Items;

    // etcd members are known here only from the servers' last reports. The conductor checks them again.
    private async Task<List<TurnMachine>> SurveyAsync(Rollout rollout, CancellationToken cancellationToken)
    {
        var nodes = await ReadinessWait.ForCommand(time).ReadAsync(ListNodesAsync, FindUnready, cancellationToken);
        var servers = ServersOf(nodes).FindAll(server => server.Node!.IsUp());
        if (servers.Count == 0)
        {
            throw new PhaseException("Cannot reboot: no server that was set up by 'trireme init' or 'join' is ready");
        }

        if (servers.Find(server => server.Report is null) is { } silent)
        {
            throw new PhaseException($"Cannot reboot without server {silent.Name}: {RolloutPlanner.NoReport}");
        }

        var members = servers
            .Select(server => server.Node!.Metadata.Annotations?.GetValueOrDefault(MachineFacts.Annotation))
            .Select(json => MachineFacts.Parse(json)?.Members)
            .MaxBy(list => list?.Count)
            ?? [];
        var machines = TurnMachine.Survey(nodes, [.. members.Select(MemberOf)], _ => true);
        if (rollout.Turns.FirstOrDefault(turn => machines.Named(turn.Machine) is null) is { } unknown)
        {
            var known = string.Join(", ", machines.Select(machine => machine.Name));
            throw new PhaseException(
                TerminalText.Escape($"Unknown machine \"{unknown.Machine}\": choose from {known}")
            );
        }

        return machines.ConvertAll(m => m.Node is null ? m with { Report = new TurnReport("") } : m);
    }
}
