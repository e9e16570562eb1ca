using Microsoft.Extensions.Logging;
using Trireme.Cluster.Clocks;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Sides;
using Trireme.Component.Fencing;
using Trireme.Component.Reachability;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>The parts of a witness and of the nodes in storage on two sides.</content>
public sealed partial class SupervisorHost
{
    private static readonly TimeSpan s_dormantWitnessInterval = TimeSpan.FromSeconds(15);

    private async Task WatchForSplitsAsync(CancellationToken cancellationToken)
    {
        await AwaitStorageAsync(cancellationToken);
        var verdicts = new VerdictFile(VerdictFile.DefaultPath, _time);
        await new SplitWatch(
            new(_directory),
            _config.Name,
            _config.AdvertiseAddress,
            () => verdicts.Current.UnreachableHosts,
            _time,
            _logger
        ).RunAsync(cancellationToken);
    }

    private async Task SettleSplitsAsync(CancellationToken cancellationToken)
    {
        await AwaitStorageAsync(cancellationToken);
        await new SplitArbiter(new(_directory), _config.AdvertiseAddress, _time, _logger)
        {
            HasQuorum = IsInBothQuorumsAsync,
            Record = RecordRepair,
        }.RunAsync(cancellationToken);
    }

    private async Task<bool> IsInBothQuorumsAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(1), _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            return _members.Members is { } members
                && Quorum.Of(members).IsHeld
                && await MonitorClockWatch.IsInQuorumAsync(new(_directory), either.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }

    private async Task KeepWitnessMonitorAsync(CancellationToken cancellationToken)
    {
        // A joining witness has no etcd member yet.
        while (!_config.Components.Contains(MachineComponents.Etcd))
        {
            await Task.Delay(Polling.Tick, _time, cancellationToken);
        }

        var ceph = new CephDirectory(_directory);
        var machine = new AgentMachine(ceph, _config.Name, _config.AdvertiseAddress, BootClock.ReadBootId());
        using var agent = new WitnessAgent(machine, new SupervisedDaemons(_directory));
        while (true)
        {
            try
            {
                // After a failure it is opened again, with the current certificates.
                await using var etcd = OpenEtcd();
                while (true)
                {
                    await agent.RoundAsync(new(etcd), cancellationToken);
                    if (File.Exists(ceph.Cluster))
                    {
                        _storageRequested.TrySetResult();
                    }

                    var interval = WitnessAgent.IsDormant ? s_dormantWitnessInterval : s_storageInterval;
                    await Polling.NextAsync(interval, _time, cancellationToken);
                }
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                _logger.LogDebug("Failed to report on this witness's part in storage: {Error}", error.Message);
                await Polling.NextAsync(Polling.Tick, _time, cancellationToken);
            }
        }
    }
}
