using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Turns;
using Trireme.Component.Fencing;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the loops of reboots and settings rollouts.</content>
public sealed partial class SupervisorHost
{
    // Each hands its role to another machine when it is stopped.
    private static readonly string[] s_roleHolders =
    [
        MachineComponents.Keepalived,
        MachineComponents.Bird,
        MachineComponents.Scheduler,
        MachineComponents.ControllerManager,
    ];

    private static readonly TimeSpan s_handoverTime = TimeSpan.FromSeconds(1);

    private ITurnAction[] TurnActions() => [CreateRebootAction(), _settings];

    private RebootAction CreateRebootAction() =>
        new(_directory, MachineReboot.Find(_directory), BootClock.ReadBootId(), _time)
        {
            Window = () => _config.RebootWindow,
            WithoutRolesAsync = WithoutRolesAsync,
            ProveHealthAsync = ProveHealthAsync,
        };

    private async Task FollowTurnsAsync(CancellationToken cancellationToken)
    {
        using var client = _config.IsNode ? CreateClient(ServerCertificates.KubeletClient) : null;
        await using var store = client is null
            ? EtcdMembers.OpenStore(_directory, _config.AdvertiseAddress, _time)
            : null;
        ITurnChannel channel = client is null
            ? new WitnessTurnChannel(_config.Name, store!, _time)
            : new NodeTurnChannel(_config.Name, client, _time);
        var follower = new TurnFollower(_config.Name, _directory, channel, TurnActions(), _time, _logger)
        {
            Describe = CreateRebootAction().Describe,
            ConfirmAsync = ConfirmTurnAsync,
        };
        await follower.RunAsync(cancellationToken);
    }

    private async Task<string?> ConfirmTurnAsync(Rollout rollout, CancellationToken cancellationToken)
    {
        var gate = DisruptionGate.Of(_directory, _config, _time, _logger);
        return _config.HoldsStore
            ? await TurnGate.ConfirmAsync(gate, MachineRecord.Of(_directory, _config), rollout, cancellationToken)
            : null;
    }

    private Task ConductRolloutsAsync(CancellationToken cancellationToken) =>
        WithEventsAsync(RunConductorAsync, cancellationToken);

    private async Task RunConductorAsync(IEventRecorder events, CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        var conductor = new RolloutConductor(_config.Name, client, events, _time, _logger)
        {
            ListMembersAsync = stop => EtcdMembers.ListOwnAsync(_directory, _config, _time, stop),
            IsApiReady = address =>
                _pool.Backends.Any(b => b.Health == BackendHealth.Ready && b.Address.Address.Equals(address)),
            OpenGate = () => _config.HoldsStore ? OpenTurnGate() : null,
            MayLead = () =>
                !_config.HoldsStore
                || _members.Members?.Any(m => m.Status?.IsLeader == true && m.Describe() == _config.Name) == true,
            Actions = TurnActions(),
        };
        await conductor.RunAsync(cancellationToken);
    }

    private TurnGate OpenTurnGate() =>
        new(_config.Name, EtcdMembers.OpenStore(_directory, _config.AdvertiseAddress, _time), AutomaticGate, _time);

    /// <summary>Waits up to two minutes for the components, the Node and the etcd member. Returns what fails.</summary>
    private async Task<string?> ProveHealthAsync(CancellationToken cancellationToken)
    {
        using var client = _config.IsNode ? CreateClient(ServerCertificates.KubeletClient) : null;
        var checks = new UpgradeHands(
            _directory,
            () => _config,
            _chosen,
            _endpoints,
            _pool,
            client,
            this,
            _time,
            _logger
        );
        return await checks.ProveAsync(cancellationToken);
    }

    private async Task WithoutRolesAsync(Func<Task> action, CancellationToken cancellationToken)
    {
        var units = Units().Where(unit => s_roleHolders.Contains(unit.Name)).ToList();
        try
        {
            await Task.WhenAll(units.Select(unit => unit.StopAsync(cancellationToken)));
            await Task.Delay(s_handoverTime, _time, cancellationToken);
            await action();
        }
        finally
        {
            if (!_shutdown.Task.IsCompleted)
            {
                units.ForEach(unit => unit.Start());
            }
        }
    }
}
