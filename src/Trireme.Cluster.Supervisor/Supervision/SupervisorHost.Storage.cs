using Microsoft.Extensions.Logging;
using Trireme.Ceph.Mounts;
using Trireme.Cluster.Clocks;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Cluster.Supervision.HostSystem;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Component.Mounts;
using Trireme.Component.Reconciling;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <content>Runs the storage agent and Ceph's daemons.</content>
public sealed partial class SupervisorHost
{
    // The storage agent announces its changes on the control socket.
    private static readonly TimeSpan s_storageInterval = TimeSpan.FromSeconds(3);

    // Daemons are added in quick succession, and one restart of the kubelet should cover them.
    private static readonly TimeSpan s_reservationDelay = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan s_unmountTimeout = TimeSpan.FromSeconds(30);

    private readonly SemaphoreSlim _storageSync = new(1);
    private readonly TaskCompletionSource _storageRequested = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile ComponentUnit[] _storageUnits = [];
    private volatile bool _nodeWantsStorageAgent;
    private volatile bool _isMonitorHeld;
    private bool _isStorageFrozen;

    /// <inheritdoc cref="SupervisorOptions.SystemClock"/>
    public required TimeProvider SystemClock { private get; init; }

    /// <summary>Uses the existing watch of the Node, so that a cluster without storage needs no other.</summary>
    private RequiredObject NoticingStorage(RequiredObject node) =>
        node with
        {
            Repair = (actual, desired) =>
            {
                // Until the kubelet runs, a restored etcd may hold the Node of a lost machine of this name.
                _nodeWantsStorageAgent =
                    _config.Components.Contains(MachineComponents.Kubelet)
                    && actual["metadata"]?["annotations"]?[StorageRecords.AgentAnnotation] is not null;
                if (_nodeWantsStorageAgent)
                {
                    _storageRequested.TrySetResult();
                }

                node.Repair?.Invoke(actual, desired);
            },
        };

    private Task AwaitStorageAsync(CancellationToken cancellationToken) =>
        CephComponents.Names(_directory).Count == 0
            ? _storageRequested.Task.WaitAsync(cancellationToken)
            : Task.CompletedTask;

    private async Task SuperviseStorageAsync(CancellationToken cancellationToken)
    {
        await AwaitStorageAsync(cancellationToken);
        long? reserved = null;
        long? changedAt = null;
        using var clocks = new MonitorClockWatch(new(_directory), _config.Name, SystemClock, _logger);
        var keys = new ServiceKeyWatch(new(_directory), SystemClock, _logger);
        while (true)
        {
            await clocks.RoundAsync();
            HoldMonitor(clocks.HoldCause);
            await SyncStorageAsync(cancellationToken);
            await keys.RoundAsync(cancellationToken);
            if (CephComponents.ReservedBytes(_directory) is var current && current != reserved)
            {
                (reserved, changedAt) = (current, _time.GetTimestamp());
            }
            else if (changedAt is { } since && _time.GetElapsedTime(since) > s_reservationDelay)
            {
                ApplyReservation();
                changedAt = null;
            }

            await Polling.NextAsync(s_storageInterval, _time, cancellationToken);
        }
    }

    private void HoldMonitor(string? cause)
    {
        if (cause is not null && !_isMonitorHeld)
        {
            _logger.LogWarning("Stopping Ceph's monitor, because {Cause}", cause);
            RecordRepair("HoldMonitor", cause, "stopped until the clocks agree, or the others need it");
        }
        else if (cause is null && _isMonitorHeld)
        {
            _logger.LogInformation("Starting Ceph's monitor, because the clocks agree or the others need it");
        }

        _isMonitorHeld = cause is not null;
    }

    private async Task SyncStorageAsync(CancellationToken cancellationToken)
    {
        await _storageSync.WaitAsync(cancellationToken);
        try
        {
            if (_isStorageFrozen)
            {
                return;
            }

            var ceph = new CephDirectory(_directory);
            var specs = CephDaemon
                .Enabled(ceph)
                .FindAll(d => !(_isMonitorHeld && d.Type == CephDaemon.Monitor))
                .ConvertAll(d => CephComponents.Spec(d, ceph, _config.AdvertiseAddress));
            if (_config.IsNode && (_nodeWantsStorageAgent || specs.Count > 0 || File.Exists(ceph.Cluster)))
            {
                specs.Add(CephComponents.AgentSpec(_directory, _config, _programs.Trireme));
            }

            var unwanted = _storageUnits
                .Select(u => u.Name)
                .Union(CephComponents.Names(_directory))
                .Except(specs.Select(s => s.Name))
                .ToList();
            _storageUnits = [.. specs.Select(StartStorageUnit)];
            foreach (var name in unwanted)
            {
                await StopStorageUnitAsync(name, cancellationToken);
            }
        }
        finally
        {
            _storageSync.Release();
        }
    }

    private ComponentUnit StartStorageUnit(ComponentSpec spec)
    {
        if (_units.GetValueOrDefault(spec.Name).Unit is not { } unit)
        {
            unit = new ComponentUnit(spec, _directory, _time, _logger);
            _units[spec.Name] = (unit, _loops.KeepAsync(spec.Name, unit.RunAsync, _leave.Token));
            return unit;
        }

        unit.Spec = spec;

        // One that was stopped through the control socket stays stopped.
        if (!_storageUnits.Contains(unit))
        {
            unit.Start();
        }

        return unit;
    }

    private async Task StopStorageUnitAsync(string name, CancellationToken cancellationToken)
    {
        var pidFile = _directory.PidFileOf(name);
        if (_units.GetValueOrDefault(name).Unit is { } unit)
        {
            await unit.StopAsync(cancellationToken);
        }
        else if (ProcessLauncher.Recall(pidFile) is { } leftover && leftover.Send(Signal.Kill))
        {
            await leftover.WaitForExitAsync().WaitAsync(cancellationToken);
        }

        File.Delete(pidFile);
    }

    /// <summary>Keeps further storage components from starting while all are being stopped.</summary>
    private async Task FreezeStorageAsync()
    {
        await _storageSync.WaitAsync(CancellationToken.None);
        _isStorageFrozen = true;
        _storageSync.Release();
    }

    /// <summary>Stops the daemons while the network is up, so that Ceph need not wait for their silence.</summary>
    private async Task StopCephAtShutdownAsync()
    {
        var daemons = _storageUnits.Where(unit => unit.Status().Pid is not null).Reverse().ToList();
        if (daemons.Count == 0 || !await new SystemService(_directory).IsShuttingDownAsync())
        {
            return;
        }

        // systemd is unmounting volumes now. If all machines shut down, those last writes need these daemons.
        var started = _time.GetTimestamp();
        var clients = ClientDirectory.List(MountPoints.RealPath(_directory.Kubelet));
        Task flushing = Task.WhenAll(
            clients.Select(client =>
                VolumeCleanup.FlushAsync(
                    client,
                    CephComponents.VolumeSync,
                    s_unmountTimeout,
                    _time,
                    CancellationToken.None
                )
            )
        );
        await flushing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (
            clients.Exists(client => client.UsesKernel && MountEntry.At(client.Mount) is not null)
            && _time.GetElapsedTime(started) < s_unmountTimeout
        )
        {
            await Task.Delay(Polling.Tick / 5, _time, CancellationToken.None);
        }

        foreach (var daemon in daemons)
        {
            await daemon.StopAsync(CancellationToken.None);
            _logger.LogInformation("Stopped {Name}", daemon.Name);
        }
    }

    // The kubelet reads its reservation at startup. Its restart leaves pods running.
    private void ApplyReservation()
    {
        const string Variable = MachineComponents.ReservedVariable;
        lock (_reload)
        {
            UpdateSpecs();
        }

        if (
            _units.GetValueOrDefault(MachineComponents.Kubelet).Unit is { } kubelet
            && ProcessLauncher.Recall(_directory.PidFileOf(kubelet.Name)) is { } process
            && process.Lacks(Variable, kubelet.Spec.Environment[Variable])
        )
        {
            _logger.LogInformation("Restarting the kubelet to change the memory that is reserved for Ceph");
            kubelet.Send(Signal.Terminate);
        }
    }
}
