using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Supervision.Certificates;
using Trireme.Cluster.Supervision.Datastore;
using Trireme.Cluster.Supervision.Networking;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Wires the loops that repair this machine's address, certificates and etcd data.</content>
public sealed partial class SupervisorHost
{
    private static readonly TimeSpan s_staleServerInterval = TimeSpan.FromSeconds(15);

    private volatile bool _apiServerMayBeStale;
    private volatile bool _isStartupCheckOff;
    private int _uncheckedStarts;

    private BackendHealth? OwnApiServerHealth =>
        _pool.Backends.FirstOrDefault(b => b.Address.Address.Equals(_config.AdvertiseAddress))?.Health;

    private void RecordRepair(string action, string cause, string outcome) =>
        new ActionJournal(_directory, _time).Record(action, _config.Name, cause, outcome);

    // Who runs already has been seen by the one who started it. After a power cut nobody answers, which costs a second.
    private async Task LookForSuccessorAsync(EtcdMemberWatch members, CancellationToken cancellationToken)
    {
        if (
            _config.Components.Contains(MachineComponents.Etcd)
            && ProcessLauncher.Recall(_directory.PidFileOf(MachineComponents.Etcd)) is null
        )
        {
            try
            {
                await members.LookForSuccessorAsync(cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e) || e is System.Security.Cryptography.CryptographicException)
            {
                _logger.LogDebug("Failed to check whether etcd was restored on another server: {Reason}", e.Message);
            }
        }
    }

    // Everything that the machine runs listens at its address, and so does much of this process.
    private async Task FollowAddressAsync(CancellationToken cancellationToken)
    {
        var search = new ServerSearch(_directory, _endpoints, _config, _time, _logger);
        using var addresses = new AddressView(InterfaceAddress.All);
        var evidence = new AddressEvidence(_config, _endpoints, search, IsAddressWorking) { List = addresses.All };
        var watch = new AddressWatch(_directory, _config, evidence, _time, _logger);
        var former = _config.AdvertiseAddress;
        watch.Verified += () =>
            RecordRepair("VerifyAddress", $"the address changed to {former}", "confirmed by the cluster");
        var change = await watch.ChangedAsync(cancellationToken);
        watch.Prepare(change);
        _logger.LogWarning(
            "This machine's address changed to {Address} from {Former} ({Reason}): restarting its components",
            change.Address,
            former,
            change.Reason
        );
        try
        {
            await StopUnitsAsync();

            // On the way back, etcd may or may not have learned the address that is given up.
            var known = _config.FormerAddress is { } earlier && !earlier.Equals(change.Address) ? earlier : former;
            Note(c =>
                c with
                {
                    AdvertiseAddress = change.Address,
                    FormerAddress = c.EtcdMember.Length > 0 ? known : null,
                }
            );
            RecordRepair(
                change.Move is null ? "RestoreAddress" : "AdoptAddress",
                change.Reason,
                $"moved from {former} to {change.Address}"
            );
        }
        finally
        {
            // Also after a failed write: the components must not stay stopped.
            StartAnew();
        }
    }

    private bool IsAddressWorking()
    {
        if (!_config.HoldsStore)
        {
            return _pool.HasReady;
        }

        var own = EtcdAddresses.ClientUrl(_config.AdvertiseAddress);
        return _members.Members is { } members
            && Quorum.Of(members).IsHeld
            && (
                _config.StandsBy
                || members.Any(m => m.Name == _config.EtcdMember && m.IsHealthy && m.ClientUrls.Contains(own))
            );
    }

    private Task KeepInTouchAsync(CancellationToken cancellationToken) =>
        _config.IsNode
            ? Loops.RunTogetherAsync(cancellationToken, SearchServersAsync, ForgetStaleServersAsync)
            : SearchServersAsync(cancellationToken);

    private async Task ForgetStaleServersAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Polling.NextAsync(s_staleServerInterval, _time, cancellationToken);
            try
            {
                using var client = CreateClient(ServerCertificates.KubeletClient);
                var stale = await StaleServers.FindAsync(_pool, client, cancellationToken);
                foreach (var address in stale.Except([_config.AdvertiseAddress]))
                {
                    _logger.LogInformation("Removing stale server address {Address}", address);
                    _endpoints.Change(known => known.Without(address));
                    _balancer?.UpdatePool();
                    ComponentKubeconfigs.Write(_directory, _config);
                }
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _logger.LogDebug("Failed to check the servers' addresses: {Reason}", e.Message);
            }
        }
    }

    private async Task SearchServersAsync(CancellationToken cancellationToken)
    {
        var search = new ServerSearch(_directory, _endpoints, _config, _time, _logger);
        var detours = new PeerDetours(_logger);
        while (true)
        {
            await Polling.NextAsync(s_searchInterval, _time, cancellationToken);
            var members = _members.Members is { } list && Quorum.Of(list).IsHeld ? list : null;

            // One that joins, or has to join anew, is told where; it might find members of a store that was given up.
            var belongs =
                _config.StandsBy || (MemberData.IsPresent(_directory) && MemberData.WhyNotStart(_directory) is null);
            var isLost = _config.HoldsStore ? belongs && members is null : _balancer?.Pool.HasReady == false;
            var moves = isLost ? await search.SearchAsync(cancellationToken) : [];
            _balancer?.UpdatePool();
            if (_config.HoldsStore)
            {
                await detours.UpdateAsync(moves, members, cancellationToken);
                await RestartStaleApiServerAsync(hasQuorum: members is not null, cancellationToken);
            }

            if (
                _config.FormerAddress is not null
                && members?.Any(m =>
                    m.Name == _config.EtcdMember && m.HasPeerUrl(EtcdAddresses.PeerUrl(_config.AdvertiseAddress))
                ) == true
            )
            {
                Note(c => c with { FormerAddress = null });
                Reload();
            }
        }
    }

    // An API server learns of members from those that it knows. Without one on its own machine it may know none any more.
    private void TellApiServer() => _apiServerMayBeStale = _config.StandsBy;

    // Once for each change of the members. Without a quorum a restart cannot help, and would end reads from the cache.
    private async Task RestartStaleApiServerAsync(bool hasQuorum, CancellationToken cancellationToken)
    {
        if (!_apiServerMayBeStale || !hasQuorum || PauseMarker.IsSet(_directory))
        {
            return;
        }

        _apiServerMayBeStale = false;
        if (await BecomesReadyAsync(seconds: 5) || OwnApiServerHealth != BackendHealth.NotReady)
        {
            return;
        }

        _units.GetValueOrDefault(MachineComponents.ApiServer).Unit?.Send(Signal.Terminate);
        var outcome = await BecomesReadyAsync(seconds: 30) ? "ready" : "still not ready";
        RecordRepair(
            "RestartApiServer",
            "it was not ready after an etcd membership change, although etcd has a quorum",
            outcome
        );

        async Task<bool> BecomesReadyAsync(int seconds)
        {
            for (var i = 0; i < seconds && OwnApiServerHealth != BackendHealth.Ready; i++)
            {
                await Task.Delay(TimeSpan.FromSeconds(1), _time, cancellationToken);
            }

            return OwnApiServerHealth == BackendHealth.Ready;
        }
    }

    private async Task FenceAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.Admin);
        await WithEventsAsync(
            (events, stop) =>
                new NodeFencing(
                    _config,
                    client,
                    token => EtcdMembers.ListOwnAsync(_directory, _config, _time, token),
                    events,
                    _time,
                    _logger
                )
                {
                    IsPaused = () => PauseMarker.IsSet(_directory),
                    Journal = new ActionJournal(_directory, _time),
                }.RunAsync(stop),
            cancellationToken
        );
    }

    private async Task WatchCertificatesAsync(CancellationToken cancellationToken)
    {
        using var client = CreateClient(ServerCertificates.KubeletClient);
        var facts = new NodeFacts(client, _config.Name);
        await WithEventsAsync(
            (events, stop) =>
                new CertificateWatch(_directory, () => _config, facts, events, _time, _logger).RunAsync(stop),
            cancellationToken
        );
    }

    // A witness is no node, and has its log only.
    private Task HealMemberAsync(CancellationToken cancellationToken) =>
        _config.IsNode ? WithEventsAsync(HealMemberAsync, cancellationToken) : HealMemberAsync(null, cancellationToken);

    private Task HealMemberAsync(IEventRecorder? events, CancellationToken cancellationToken)
    {
        var healing = new MemberHealing(
            _directory,
            _endpoints,
            () => _config,
            () => _programs.Trireme,
            events,
            _time,
            _logger
        )
        {
            SetStartupCheck = isOn => _isStartupCheckOff = !isOn,
            UncheckedStarts = () => Volatile.Read(ref _uncheckedStarts),
        };
        return Loops.RunTogetherAsync(cancellationToken, healing.CompareAsync, stop =>
            healing.WatchStartsAsync(() => _units.GetValueOrDefault(MachineComponents.Etcd).Unit?.Recorded(), stop)
        );
    }

    private ComponentSpec WithStartupCheck(ComponentSpec spec) =>
        spec.Name == MachineComponents.Etcd ? spec with { AdaptArguments = ChooseStartupCheckAsync } : spec;

    private async Task<IReadOnlyList<string>> ChooseStartupCheckAsync(
        IReadOnlyList<string> arguments,
        CancellationToken cancellationToken
    )
    {
        var address = _config.AdvertiseAddress;
        if (!_isStartupCheckOff && !await StartupCheck.IsPointlessAsync(_directory, address, _time, cancellationToken))
        {
            return arguments;
        }

        Interlocked.Increment(ref _uncheckedStarts);
        return MemberDamage.WithoutStartupCheck(arguments);
    }

    private Task RotateCertificatesAsync(CancellationToken cancellationToken) =>
        new CertificateRotation(_directory, () => _config, _time, _logger).RunAsync(cancellationToken);

    private Task ResetPeerStreamsAsync(CancellationToken cancellationToken) =>
        new PeerStreamWatch(Ports.EtcdPeer, PeerStreamWatch.Silence, _logger)
        {
            Journal = new ActionJournal(_directory, _time),
        }.RunAsync(_time, cancellationToken);

    private EtcdMemberWatch CreateMemberWatch() =>
        new(_directory, _endpoints, () => _config, _time, _logger)
        {
            Guard = (members, cause) =>
                DisruptionGate.Of(_directory, _config, _time, _logger, isAutomatic: true).Guard(members, cause),
            Record = RecordRepair,
        };
}
