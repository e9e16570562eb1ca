using Trireme.Api;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Health;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Certificates;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Supervision.Rollouts;
using Trireme.Cluster.Turns;
using Trireme.Cluster.Upgrades;
using Trireme.Component.Fencing;
using Trireme.Component.Lifetime;
using Trireme.Primitives;
using Trireme.Storage.Etcd;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the conductor of rollouts, and the loops that follow it.</content>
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
            WithoutRolesAsync = (action, stop) => WithoutFloatingIpAsync(() => WithoutRolesAsync(action, stop), stop),
            ProveHealthAsync = ProveHealthAsync,
        };

    /// <summary>Follows a topic as a node, whose client it passes on, or as a witness under the given name.</summary>
    private async Task FollowTopicAsync(
        RolloutTopic topic,
        string witnessName,
        Func<RolloutChannel, IApiClient?, Task> follow
    )
    {
        if (_config.IsNode)
        {
            using var client = CreateClient(ServerCertificates.KubeletClient);
            var reader = topic == RolloutTopic.Turns ? client.Confirmed() : client;
            await follow(new NodeChannel(topic, _config.Name, reader, _time), client);
            return;
        }

        await using var etcd = OpenEtcd();
        await follow(new WitnessChannel(topic, witnessName, etcd, _time), null);
    }

    private Task FollowTurnsAsync(CancellationToken cancellationToken) =>
        FollowTopicAsync(RolloutTopic.Turns, _config.Name, (channel, _) =>
            new TurnFollower(_config.Name, _directory, channel, TurnActions(), _time, _logger)
            {
                Describe = CreateRebootAction().Describe,
                ConfirmAsync = ConfirmTurnAsync,
            }.RunAsync(cancellationToken)
        );

    private async Task<Verdict> ConfirmTurnAsync(Rollout rollout, CancellationToken cancellationToken)
    {
        var gate = DisruptionGate.Of(_directory, _config, _time, _logger);
        return _config.HoldsStore
            ? await TurnGate.ConfirmAsync(gate, MachineRecord.Of(_directory, _config), rollout, cancellationToken)
            : TurnGate.Harmless;
    }

    private async Task FollowUpgradesAsync(CancellationToken cancellationToken)
    {
        // A witness reports under the name of its etcd member, which it does not have while it joins.
        while (!_config.IsNode && !_config.Components.Contains(MachineComponents.Etcd))
        {
            await Polling.NextAsync(Polling.Tick, _time, cancellationToken);
        }

        await FollowTopicAsync(RolloutTopic.Upgrade, _config.EtcdMember, (channel, client) =>
            client is null
                ? CreateFollower(channel, null, null).RunAsync(cancellationToken)
                : Loops.RunTogetherAsync(
                    cancellationToken,
                    stop => _upgradeOrder.RunAsync(client, stop),
                    stop =>
                        WithEventsAsync(
                            (events, token) => CreateFollower(channel, client, events).RunAsync(token),
                            stop
                        )
                )
        );

        UpgradeFollower CreateFollower(RolloutChannel channel, IApiClient? client, IEventRecorder? events) =>
            new(_config.Name, _config.IsServer, _chosen, channel, CreateUpgradeHands(client), _time, _logger)
            {
                Watch = _upgradeOrder,
                Events = events,
                CheckBinary = (binary, stop) => StorageDowngrade.WhyNotAsync(_directory, binary, stop),
                Announce = (program, stop) => WarnOfLostBackupsAsync(program.Version.Own, events, stop),
            };
    }

    private Task FollowAuthoritiesAsync(CancellationToken cancellationToken)
    {
        return FollowTopicAsync(RolloutTopic.Rotation, _config.Name, (channel, client) =>
            client is null ? AsWitnessAsync(channel) : AsNodeAsync(channel, client)
        );

        async Task AsWitnessAsync(RolloutChannel channel)
        {
            await using var etcd = OpenEtcd();
            using var key = new WitnessKey(_config.Name, etcd);
            await CreateFollower(channel, key.GetAsync, null).RunAsync(cancellationToken);
        }

        async Task AsNodeAsync(RolloutChannel channel, IApiClient client)
        {
            // Only servers have CA keys to replace.
            using var admin = _config.IsServer ? CreateClient(ServerCertificates.Admin) : null;
            var keys = new AuthorityKeys(admin ?? client, OpenPki());
            var order = new RestartOrder(_config.Name, client, new Witnesses(_directory, _config, _time));
            await Loops.RunTogetherAsync(
                cancellationToken,
                stop => _rotationPlan.RunAsync(admin ?? client, stop),
                CreateFollower(channel, keys.GetAsync, order).RunAsync
            );
        }

        AuthorityFollower CreateFollower(
            RolloutChannel channel,
            Func<string, CancellationToken, Task<string>> getKey,
            RestartOrder? order
        )
        {
            return new(_directory, () => _config, channel, getKey, RestartAsync, _time, _logger)
            {
                Watch = _rotationPlan,
            };

            async Task<bool> RestartAsync(AuthorityPlan plan, CancellationToken stop) =>
                (order is null || await order.IsTurnAsync(plan, stop))
                && await RestartEtcdAsync(DisruptionKind.Rotate, "the etcd CA changed", stop);
        }
    }

    private Task ServeBinariesAsync(CancellationToken cancellationToken) =>
        new ProgramServer(_chosen.Shelf, OpenPki(), new(_config.AdvertiseAddress, Ports.Programs), _time, _logger)
        {
            OpenOther = key => _config.Engines is null ? EngineOffer.Open(EngineFolder.Of(_config), key) : null,
        }.RunAsync(cancellationToken);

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
            OpenGate = () => _config.HoldsStore ? new TurnGate(_config.Name, OpenEtcd(), AutomaticGate, _time) : null,
            MayLead = () =>
                !_config.HoldsStore
                || _members.Members?.Any(m => m.Status?.IsLeader == true && m.Describe() == _config.Name) == true,
            Actions = TurnActions(),
            Pki = OpenPki(),
            OrderWatch = _upgradeOrder,
            PlanWatch = _rotationPlan,
        };
        await conductor.RunAsync(cancellationToken);
    }

    private EtcdStore OpenEtcd() => EtcdMembers.OpenStore(_directory, _config.AdvertiseAddress, _time);

    private PkiDirectory OpenPki() => new(_directory.Pki, _time, _logger);

    private UpgradeHands CreateUpgradeHands(IApiClient? client) =>
        new(_directory, () => _config, _chosen, _endpoints, _pool, client, this, _time, _logger);

    /// <summary>Waits up to two minutes for the components, the Node and the etcd member.</summary>
    private async Task<TurnOutcome> ProveHealthAsync(CancellationToken cancellationToken)
    {
        using var client = _config.IsNode ? CreateClient(ServerCertificates.KubeletClient) : null;
        var trouble = await CreateUpgradeHands(client).ProveAsync(cancellationToken);
        return trouble is null ? TurnOutcome.Done : TurnOutcome.Failed(trouble);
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
