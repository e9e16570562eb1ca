using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Disruptions;
using Trireme.Component.Mounts;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>Kills components that hang, so that their units start them again.</summary>
/// <param name="directory">The data directory.</param>
/// <param name="probeOf">A component's probe, which ends when it answers; null if it must never be killed.</param>
/// <param name="restarted">Told the name and the symptom of each component that was killed.</param>
/// <param name="time">The clock of the backoff.</param>
internal sealed class ComponentWatch(
    MachineDirectory directory,
    Func<string, Func<CancellationToken, Task<bool>>?> probeOf,
    Action<string, string> restarted,
    TimeProvider time
)
{
    private const int RoundsPerProbe = 2;

    private static readonly TimeSpan s_maxQueueDelay = TimeSpan.FromSeconds(1);

    private readonly Dictionary<string, Watched> _watched = [];
    private Task<bool>? _permission;
    private Task<bool>? _diskVerdict;
    private long _round;

    /// <summary>
    /// Whether a component that waits for a hung disk still accepts clients from other nodes, which wait with it.
    /// They choose another one once it is killed, although it cannot start again until the disk works.
    /// </summary>
    public Func<string, bool> BlocksOtherNodes { get; init; } = _ => false;

    /// <summary>Whether a component's timers follow the wall clock. It still answers probes while they stall.</summary>
    public Func<string, bool> FollowsWallClock { get; init; } = _ => false;

    /// <summary>Reads this machine's Node from a quorum.</summary>
    public Func<CancellationToken, Task<Node>> ReadNodeAsync { get; init; } = _ => Task.FromResult(new Node());

    /// <summary>False while the supervisor's own thread pool is so far behind that answers may be waiting in it.</summary>
    public async Task<bool> CanJudgeAsync()
    {
        var queuedAt = time.GetTimestamp();
        await Task.Yield();
        return time.GetElapsedTime(queuedAt) < s_maxQueueDelay;
    }

    /// <summary>Runs one round, and returns what the node should report.</summary>
    public NodeProblem? Check(IEnumerable<ComponentUnit> units, CancellationToken cancellationToken)
    {
        _round++;
        var components = units.Select(unit => Observe(unit, cancellationToken)).ToList();
        if (_permission is { IsCompleted: true, Result: var mayRestart })
        {
            _permission = null;
            components
                .FindAll(component => mayRestart && component.Health.IsRestartDue)
                .ForEach(component => Kill(component, component.Symptom));
        }

        var stuckOnDisk = components.FindAll(component => component.Health.IsStuckOnDisk);
        if (_diskVerdict is { IsCompleted: true, Result: var isOwnFault })
        {
            _diskVerdict = null;
            stuckOnDisk
                .FindAll(_ => isOwnFault && !PauseMarker.IsSet(directory))
                .ForEach(component => Kill(component, "waited for a hung disk"));
        }

        if (components.Exists(component => component.Health.IsWaitingForDisk))
        {
            _diskVerdict ??= IsTaintedForDiskAsync(cancellationToken);
        }

        if (components.Exists(component => component.Health.IsSilent || component.Health.HasStalledTimers))
        {
            _permission ??= Task.Factory.StartNew(
                MayRestart,
                CancellationToken.None,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default
            );
        }

        return components
            .Select(component => component.Health.Problem)
            .OfType<NodeProblem>()
            .MinBy(problem => problem.Reason is NodeProblems.Slow or NodeProblems.DependencyFailing);
    }

    // On a hung or failed disk, the component could not start again.
    private bool MayRestart() =>
        FileSystemProbe.Check(directory.Root) == FileSystemFault.None && !PauseMarker.IsSet(directory);

    // The controller manager compares nodes before it taints one. A stall of shared storage taints none.
    private async Task<bool> IsTaintedForDiskAsync(CancellationToken cancellationToken)
    {
        try
        {
            return NodeProblems.TaintOf(await ReadNodeAsync(cancellationToken))?.Value == NodeProblems.Disk;
        }
        catch (Exception error) when (ExpectedFailure.Is(error) || error is OperationCanceledException)
        {
            return false;
        }
    }

    private void Kill(Watched component, string symptom)
    {
        if (component.Process?.Send(Signal.Kill) == true)
        {
            component.Health.RecordRestart();
            restarted(component.Name, symptom);
        }
    }

    private Watched Observe(ComponentUnit unit, CancellationToken cancellationToken)
    {
        if (!_watched.TryGetValue(unit.Name, out var watched))
        {
            _watched[unit.Name] = watched = new Watched(unit.Name, new ComponentHealth(unit.Name, time));
        }

        var (current, exits) = unit.Observe();
        watched.Health.ObserveExits(exits);
        if (current != watched.Process)
        {
            (watched.Process, watched.Probe) = (current, null);
            watched.Health.ObserveNewProcess();
        }

        if (current is not null && FollowsWallClock(unit.Name))
        {
            watched.Health.ObserveDate();
        }

        if (BlocksOtherNodes(unit.Name))
        {
            watched.Health.ObserveBlocked(current is { } server ? ProcessActivity.ReadBlockedThreads(server.Pid) : []);
        }

        if (current is not { } process || probeOf(unit.Name) is not { } probe)
        {
            return watched;
        }

        // A probe has no timeout: a component that answers late is slow, not hung.
        var hasAnswered = watched.Probe is null or { IsCompletedSuccessfully: true, Result: true };
        var isSilent = watched.Probe is { IsCompleted: false } || (!hasAnswered && process.IsStopped);
        var stuckLoops = LoopWatch.Read(directory.StuckLoopFileOf(unit.Name), process.Pid);
        if (isSilent || stuckLoops is not null)
        {
            watched.Silence = stuckLoops is null ? "did not respond" : $"was stuck in {stuckLoops}";

            // The other loops of a process that answers run on the same tick as this one.
            var activity = ProcessActivity.Read(process.Pid);
            watched.Health.ObserveSilence(isSilent ? activity : activity with { IsRunnable = false });
        }
        else
        {
            watched.Health.EndSilence();
            watched.Probe = _round % RoundsPerProbe == 0 ? probe(cancellationToken) : null;
        }

        return watched;
    }

    private sealed record Watched(string Name, ComponentHealth Health)
    {
        public LinuxProcess? Process { get; set; }

        public Task<bool>? Probe { get; set; }

        public string Silence { get; set; } = "";

        public string Symptom => Health.HasStalledTimers ? "had timers from before the clock was set back" : Silence;
    }
}
