using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Health;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Upgrades;
using Trireme.Component.Lifetime;

namespace Trireme.Cluster.Supervision;

/// <summary>Gives the two sides of an upgrade what they need: each machine follows orders, and servers carry them on.</summary>
internal sealed class UpgradeKeeper(
    MachineDirectory directory, Func<MachineConfig> config, MachinePrograms programs, EndpointBook endpoints, BackendPool pool, Func<string, ApiClient> createClient, IUpgradedSupervisor supervisor,
    TimeProvider time, ILogger logger)
{
    /// <summary>The watch of the order, which the follower runs and the conductor shares.</summary>
    public required ObjectWatch<ConfigMap> Watch { get; init; }

    /// <summary>Does what orders want of this machine, until cancelled.</summary>
    public async Task FollowAsync(IEventRecorder events, CancellationToken cancellationToken)
    {
        using var client = createClient(ServerCertificates.KubeletClient);
        var channel = new NodeUpgradeChannel(config().Name, client, events, time) { Watch = Watch };
        await Loops.RunTogetherAsync(cancellationToken, stop => Watch.RunAsync(client, stop), stop => FollowAsync(channel, client, stop));
    }

    /// <summary>Does what orders want of this witness, until cancelled.</summary>
    public async Task FollowAsWitnessAsync(CancellationToken cancellationToken)
    {
        // While it joins, its member has no name yet.
        while (!config().Components.Contains(MachineComponents.Etcd))
        {
            await Task.Delay(TimeSpan.FromSeconds(1), time, cancellationToken);
        }

        await using var store = OpenStore();
        await FollowAsync(new WitnessUpgradeChannel(config().EtcdMember, store), null, cancellationToken);
    }

    /// <summary>Gives machines their turns while this one's member leads the store, until cancelled.</summary>
    public async Task ConductAsync(LoopKeeper loops, IEventRecorder events, CancellationToken cancellationToken)
    {
        using var client = createClient(ServerCertificates.Admin);
        var server = new ProgramServer(programs.Shelf, new PkiDirectory(directory.Pki, time, logger), new IPEndPoint(config().AdvertiseAddress, Ports.Programs), time, logger)
        {
            OpenOther = key => config().Engines is null ? EngineOffer.Open(EngineFolder.Of(config()), key) : null,
        };
        var conductor = new UpgradeConductor(config().Name, client, MembersAsync, IsReady, events, time, logger) { OpenStore = config().HoldsStore ? OpenStore : null, Watch = Watch };
        await Loops.RunTogetherAsync(cancellationToken, conductor.RunAsync, stop => loops.KeepAsync("binary distribution", server.RunAsync, stop));
    }

    private Task FollowAsync(IUpgradeChannel channel, IApiClient? client, CancellationToken cancellationToken)
    {
        var hands = new UpgradeHands(directory, config, programs, endpoints, pool, client, supervisor, time, logger);
        return new UpgradeFollower(config().Name, config().IsServer, programs, channel, hands, time, logger)
        {
            CheckBinary = (binary, stop) => StorageDowngrade.WhyNotAsync(directory, binary, stop),
        }.RunAsync(cancellationToken);
    }

    private Storage.Etcd.EtcdStore OpenStore() => EtcdMembers.OpenStore(directory, config().AdvertiseAddress, time);

    private Task<IReadOnlyList<EtcdMember>> MembersAsync(CancellationToken cancellationToken) => EtcdMembers.ListOwnAsync(directory, config(), time, cancellationToken);

    private bool IsReady(IPAddress address) => pool.Backends.Any(b => b.Health == BackendHealth.Ready && b.Address.Address.Equals(address));
}
