using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.VirtualIp;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>What each of the supervisor's loops is given.</content>
public sealed partial class SupervisorHost
{
    // Who runs already has been seen by the one who started it. After a power cut nobody answers, which costs a second.
    private async Task LookForSuccessorAsync(EtcdMemberWatch members, CancellationToken cancellationToken)
    {
        if (_config.Components.Contains(MachineComponents.Etcd) && ProcessLauncher.Recall(_directory.PidFileOf(MachineComponents.Etcd)) is null)
        {
            try
            {
                await members.LookForSuccessorAsync(cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e) || e is System.Security.Cryptography.CryptographicException)
            {
                _logger.LogDebug("Whether another store has taken this one's place is not known: {Reason}", e.Message);
            }
        }
    }

    // Everything that the machine runs listens at its address, and so does much of this process.
    private async Task FollowAddressAsync(CancellationToken cancellationToken)
    {
        var others = _endpoints.Known.ApiServerAddresses().Where(a => !a.Address.Equals(_config.AdvertiseAddress)).ToList();
        var watch = new AddressWatch(_config, MachineAddresses.All, () => MachineAddresses.Towards(others.FirstOrDefault()), _time, _logger);
        var address = await watch.ChangedAsync(cancellationToken);
        _logger.LogWarning("The address of this machine is now {Address}, and was {Former}: its components start anew", address, _config.AdvertiseAddress);
        await StopUnitsAsync();
        Note(c => c with { AdvertiseAddress = address, FormerAddress = c.EtcdMember.Length > 0 ? c.FormerAddress ?? c.AdvertiseAddress : null });
        StartAnew();
    }

    private async Task KeepInTouchAsync(EtcdMemberWatch watch, CancellationToken cancellationToken)
    {
        var search = new ServerSearch(_directory, _endpoints, _config, _time, _logger);
        var detours = new PeerDetours(_logger);
        while (true)
        {
            await Task.Delay(s_searchInterval, _time, cancellationToken);
            var members = watch.Members is { } list && Quorum.Of(list).IsHeld ? list : null;

            // One that joins, or has to join anew, is told where; it might find members of a store that was given up.
            var belongs = _config.StandsBy || (MemberData.IsPresent(_directory) && MemberData.WhyNotStart(_directory) is null);
            var isLost = _config.HoldsStore ? belongs && members is null : _balancer?.Pool.HasReady == false;
            var moves = isLost ? await search.SearchAsync(cancellationToken) : [];
            _balancer?.UpdatePool();
            if (_config.HoldsStore)
            {
                await detours.UpdateAsync(moves, members, cancellationToken);
            }

            if (_config.FormerAddress is not null && members?.Any(m => m.Name == _config.EtcdMember && m.HasPeerUrl(EtcdAddresses.PeerUrl(_config.AdvertiseAddress))) == true)
            {
                Note(c => c with { FormerAddress = null });
                Reload();
            }
        }
    }

    // An API server learns of members from those that it knows. Without one on its own machine it may know none any more.
    private void TellApiServer()
    {
        if (_config.StandsBy && _balancer!.Pool.Backends.Any(b => b.Address.Address.Equals(_config.AdvertiseAddress) && b.Health == BackendHealth.NotReady))
        {
            _units.GetValueOrDefault(MachineComponents.ApiServer).Unit?.Send(Signal.Terminate);
        }
    }

    private async Task KeepPlaceAsync(EtcdMemberWatch watch, CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        await WithEventsAsync((events, stop) => new StandbyKeeper(_directory, () => _config, () => _programs.Trireme, watch, client, events, _time, _logger).RunAsync(stop), cancellationToken);
    }

    private async Task ReportAsync(EtcdMemberWatch watch, CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.KubeletClient);
        await new MachineReporter(_directory, () => _config, watch, client, _time, _logger).RunAsync(cancellationToken);
    }

    private async Task FenceAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        await WithEventsAsync(
            (events, stop) => new NodeFencing(_config, client, token => EtcdMembers.ListOwnAsync(_directory, _config, _time, token), events, _time, _logger).RunAsync(stop), cancellationToken);
    }

    private async Task AnnounceAsync(System.Net.IPAddress virtualIP, BackendPool pool, CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Supervisor);
        await new AddressAnnouncer(virtualIP, _config, pool, client, _time, _logger).RunAsync(cancellationToken);
    }

    /// <summary>Brings a cluster that an earlier version has set up to what this one makes of new clusters.</summary>
    private async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        while (true)
        {
            var pause = Timeout.InfiniteTimeSpan;
            try
            {
                if (await AuthorityUpload.WithdrawEndlessAsync(client, cancellationToken))
                {
                    _logger.LogWarning("The authorities that an earlier version left in the cluster were removed: 'trireme phase upload-certs' lays them in for two hours");
                }

                await DefaultStorage.EnsureAsync(client, JoinMaterial.Settings, cancellationToken);
                if (_config.ServesIngress)
                {
                    await DefaultIngress.EnsureAsync(client, JoinMaterial.Settings, cancellationToken);
                }
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException)
            {
                pause = s_catchUpRetry; // the cluster is still coming up
            }

            await Task.Delay(pause, _time, cancellationToken);
        }
    }

    private Task TendStoreAsync(CancellationToken cancellationToken) => WithEventsAsync(
        (events, stop) => new StoreUpkeep(_directory, _endpoints, () => _config, new StoreRoom(_config.EtcdQuotaBytes, _time, _logger), events, _time, _logger).RunAsync(stop), cancellationToken);

    private async Task WatchCertificatesAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.KubeletClient);
        var facts = new NodeFacts(client, _config.Name);
        await WithEventsAsync((events, stop) => new CertificateWatch(_directory, () => _config, facts, events, _time, _logger).RunAsync(stop), cancellationToken);
    }

    private async Task FollowAuthoritiesAsync(CancellationToken cancellationToken)
    {
        if (_config.Role == MachineRole.Witness)
        {
            await using var store = EtcdMembers.OpenStore(_directory, _config.AdvertiseAddress, _time);
            using var post = new WitnessChannel(_config.Name, store);
            await new AuthorityFollower(_directory, () => _config, post, null, RestartStoreAsync, _time, _logger).RunAsync(cancellationToken);
            return;
        }

        var pki = new PkiDirectory(_directory.Pki, _time, _logger);
        using var node = CreateClient(ServerCertificates.KubeletClient);
        using var admin = _config.IsServer ? CreateClient(ServerCertificates.Admin) : null;
        var witnesses = admin is null ? null : new Witnesses(_directory, _config, pki, _time);
        var channel = new ApiAuthorityChannel(_config.Name, pki, node, admin, witnesses);
        var conductor = admin is null ? null : new AuthorityConductor(admin, pki, witnesses, _logger);
        await new AuthorityFollower(_directory, () => _config, channel, conductor, RestartStoreAsync, _time, _logger).RunAsync(cancellationToken);
    }

    private Task RestartStoreAsync(CancellationToken cancellationToken) => _units.GetValueOrDefault(MachineComponents.Etcd).Unit?.RestartAsync(cancellationToken) ?? Task.CompletedTask;

    private async Task KeepSnapshotsAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        await WithEventsAsync((events, stop) => new SnapshotKeeper(_directory, () => _config, () => _programs.Trireme, client, events, _time, _logger).RunAsync(stop), cancellationToken);
    }

    // A witness is no node, and has its log only.
    private Task HealMemberAsync(CancellationToken cancellationToken) =>
        _config.IsNode ? WithEventsAsync(HealMemberAsync, cancellationToken) : HealMemberAsync(null, cancellationToken);

    private Task HealMemberAsync(IEventRecorder? events, CancellationToken cancellationToken)
    {
        var healing = new MemberHealing(_directory, _endpoints, () => _config, () => _programs.Trireme, events, _time, _logger);
        return Loops.RunTogetherAsync(cancellationToken, healing.CompareAsync, stop => healing.WatchStartsAsync(() => _units.GetValueOrDefault(MachineComponents.Etcd).Unit?.Status(), stop));
    }

    private UpgradeKeeper Upgrades(BackendPool pool) => new(_directory, () => _config, _chosen, _endpoints, pool, CreateClient, this, _time, _logger);

    private async Task WithEventsAsync(Func<IEventRecorder, CancellationToken, Task> run, CancellationToken cancellationToken)
    {
        // Nodes may write events. The supervisor's own certificate needs no right for it.
        using var client = CreateClient(ServerCertificates.KubeletClient);
        var events = new EventRecorder(client, "trireme-supervisor", _config.Name, _logger, _time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var writing = events.RunAsync(end.Token);
        try
        {
            await run(events, cancellationToken);
        }
        finally
        {
            await end.CancelAsync();
            await writing;
        }
    }

    private ApiClient CreateClient(string certificate) =>
        CertificateClient.Create(new PkiDirectory(_directory.Pki, _time, _logger), certificate, [ApiBalancer.LocalUrl], "cluster", _loggerFactory, _time);
}
