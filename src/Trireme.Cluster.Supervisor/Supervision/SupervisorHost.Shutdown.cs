using Microsoft.Extensions.Logging;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Shutdowns;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.Supervision.Rollouts;
using Trireme.Component.Fencing;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Follows <c>trireme shutdown</c>. The order arrives in the <see cref="PauseMarker"/>.</content>
public sealed partial class SupervisorHost
{
    // The order to power off needs etcd and the API to reach the other machines.
    private static readonly TimeSpan s_shutdownLinger = TimeSpan.FromSeconds(6);

    private static readonly TimeSpan s_cephStopTimeout = TimeSpan.FromSeconds(6);

    private readonly Wakeup _pauseChanged;
    private readonly Wakeup _pauseToPublish;
    private long? _shutdownKnownAt;

    /// <summary>While it holds, machines are expected to be absent. Without a quorum, only time can end that.</summary>
    private bool IsClusterOff =>
        PauseMarker.ShutdownIn(_directory) is { } order
        && _time.GetElapsedTime(_shutdownKnownAt ?? _time.GetTimestamp())
            < order.StartTimeout
                + (order.Stops(BootClock.ReadBootId()) ? TimeSpan.FromSeconds(order.TimeoutSeconds) : TimeSpan.Zero);

    private async Task FollowShutdownAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (PauseMarker.ShutdownIn(_directory) is not { } order)
            {
                await _pauseChanged.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
                continue;
            }

            _shutdownKnownAt = _time.GetTimestamp();
            await Task.WhenAll(
                ConductShutdownAsync(order.Id, cancellationToken),
                PowerOffWhenDueAsync(order, cancellationToken)
            );
            _shutdownKnownAt = null;
        }
    }

    private ShutdownOrder? FindShutdown(string id) =>
        PauseMarker.ShutdownIn(_directory) is { } order && order.Id == id ? order : null;

    private async Task ConductShutdownAsync(string id, CancellationToken cancellationToken)
    {
        var conductor = new ShutdownConductor(BootClock.ReadBootId(), _time, _logger)
        {
            Members = () => _members.Members,
        };
        while (_config is { IsServer: true, HoldsStore: true } && FindShutdown(id) is not null)
        {
            try
            {
                // After a long time off, the certificates of the first attempt have expired.
                await using var etcd = OpenEtcd();
                using var client = CreateClient(ServerCertificates.Admin);
                while (FindShutdown(id) is not null)
                {
                    await conductor.StepAsync(new(etcd, _time), client.Confirmed(), cancellationToken);
                    await Polling.NextAsync(Polling.Tick, _time, cancellationToken);
                }
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                _logger.LogDebug("Failed to advance the cluster's shutdown: {Error}", error.Message);
                await Polling.NextAsync(Polling.Tick, _time, cancellationToken);
            }
        }
    }

    private async Task PowerOffWhenDueAsync(ShutdownOrder first, CancellationToken cancellationToken)
    {
        var (boot, known) = (BootClock.ReadBootId(), _time.GetTimestamp());
        var sawPodsStopping = first.Stage == ShutdownStage.StoppingPods || !_config.IsNode;
        var machine = MachineReboot.Find(_directory);
        while (FindShutdown(first.Id) is { } order)
        {
            var isDue =
                order.Stops(boot)
                && ShutdownPolicy.IsTimeToPowerOff(order, sawPodsStopping, _time.GetElapsedTime(known));
            if (isDue && machine is not null)
            {
                await PowerOffAsync(machine, () => FindShutdown(first.Id)?.Stops(boot) == true, cancellationToken);
            }

            await Polling.NextAsync(Polling.Tick, _time, cancellationToken);
        }
    }

    /// <summary>Returns only if the machine is still on, with its storage started again.</summary>
    private async Task PowerOffAsync(MachineReboot machine, Func<bool> isWanted, CancellationToken cancellationToken)
    {
        _logger.LogWarning("Powering off, because the cluster is shutting down");
        var linger = Task.Delay(
            _config.IsServer || _config.HoldsStore ? s_shutdownLinger : TimeSpan.Zero,
            _time,
            cancellationToken
        );
        var storage = _storageUnits;
        try
        {
            // An OSD tells the monitors before it stops, also those of other machines.
            await StopStorageAsync(
                Array.FindAll(storage, unit => unit.Name != CephComponents.Monitor),
                cancellationToken
            );
            await linger;
            await StopStorageAsync(
                Array.FindAll(storage, unit => unit.Name == CephComponents.Monitor),
                cancellationToken
            );
            if (isWanted())
            {
                await machine.PowerOffAsync(cancellationToken);
                await Task.Delay(RebootAction.ShutdownTimeout, _time, cancellationToken);
            }
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            _logger.LogError("Failed to power off: {Error}", error.Message);
            await Task.Delay(s_cephStopTimeout, _time, cancellationToken);
        }

        if (!_shutdown.Task.IsCompleted)
        {
            Array.ForEach(storage, unit => unit.Start());
        }
    }

    private async Task StopStorageAsync(ComponentUnit[] units, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_cephStopTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            foreach (var unit in Enumerable.Reverse(units))
            {
                await unit.StopAsync(either.Token);
                _logger.LogInformation("Stopped {Name}", unit.Name);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            _logger.LogWarning("Ceph did not stop in time");
        }
    }
}
