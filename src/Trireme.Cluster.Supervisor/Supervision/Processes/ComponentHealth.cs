using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>Decides when one component is restarted, and when it is reported. It does no I/O.</summary>
/// <remarks>Silence is counted in rounds, so a pause of the supervisor or the machine counts as one.</remarks>
internal sealed class ComponentHealth(string name, TimeProvider time)
{
    public static readonly TimeSpan Period = TimeSpan.FromSeconds(5);

    private const int IdleRoundsUntilHung = 4;
    private const int SpinningRoundsUntilHung = 24;
    private const int BlockedRoundsUntilStuck = 5;
    private const int SilentRoundsToReport = 12;
    private const int RoundsWithExitsToReport = 5;
    private static readonly TimeSpan s_stableAfter = TimeSpan.FromSeconds(45);
    private static readonly TimeSpan s_firstBackoff = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_maxBackoff = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_maxTimerDelay = TimeSpan.FromSeconds(20);

    private Dictionary<string, int> _blockedRounds = [];
    private TimeSpan? _cpuTime;
    private DateTimeOffset? _latestDate;
    private int _silentRounds;
    private int _idleRounds;
    private int _spinningRounds;
    private int _restarts;
    private long _restartedAt;
    private int _exits;
    private int _roundsWithExits;
    private long _exitedAt;

    public bool IsSilent => _silentRounds > 0;

    public bool IsRestartDue => (IsHung || HasStalledTimers) && HasBackedOff;

    /// <summary>The clock was set back under this process, whose timers wait until it has caught up.</summary>
    public bool HasStalledTimers => _latestDate - time.GetUtcNow() > s_maxTimerDelay;

    /// <summary>One thread has waited in the kernel for 20 s without running once. On a slow disk, it would run.</summary>
    public bool IsStuckOnDisk => _blockedRounds.Values.Any(rounds => rounds >= BlockedRoundsUntilStuck) && HasBackedOff;

    /// <summary>True from one round before <see cref="IsStuckOnDisk"/>.</summary>
    public bool IsWaitingForDisk => _blockedRounds.Values.Any(rounds => rounds >= BlockedRoundsUntilStuck - 1);

    public NodeProblem? Problem
    {
        get
        {
            if (_roundsWithExits >= RoundsWithExitsToReport)
            {
                return Failure("CrashLoop", "keeps exiting");
            }

            if (_silentRounds < SilentRoundsToReport)
            {
                return null;
            }

            return IsHung
                ? Failure("Hung", "hangs")
                : new(NodeProblems.Component, NodeProblems.Slow, $"{name} is waiting for CPU or disk: check the load");
        }
    }

    private bool IsHung => _idleRounds >= IdleRoundsUntilHung || _spinningRounds >= SpinningRoundsUntilHung;

    private bool HasBackedOff =>
        _restarts == 0
        || time.GetElapsedTime(_restartedAt) >= Backoff.Exponential(s_firstBackoff, s_maxBackoff, _restarts - 1);

    public void ObserveBlocked(List<string> threads) =>
        _blockedRounds = threads.ToDictionary(thread => thread, thread => _blockedRounds.GetValueOrDefault(thread) + 1);

    /// <summary>For a process whose timers follow the wall clock.</summary>
    public void ObserveDate()
    {
        var now = time.GetUtcNow();
        _latestDate = _latestDate > now ? _latestDate : now;
    }

    public void ObserveNewProcess()
    {
        _latestDate = null;
        EndSilence();
    }

    public void EndSilence() => (_silentRounds, _idleRounds, _spinningRounds, _cpuTime) = (0, 0, 0, null);

    public void ObserveSilence(ProcessActivity activity)
    {
        var hadCpu = activity.CpuTime - _cpuTime >= Period * 0.75;
        _cpuTime = activity.CpuTime;
        _silentRounds++;
        _spinningRounds = hadCpu && !activity.IsBlocked ? _spinningRounds + 1 : 0;

        // A deadlocked process still runs its timers, so one busy sample does not erase the evidence.
        var isBusy = activity.IsRunnable || activity.IsBlocked || hadCpu;
        _idleRounds = Math.Clamp(_idleRounds + (isBusy ? -1 : 1), 0, 2 * IdleRoundsUntilHung);
    }

    public void ObserveExits(int total)
    {
        if (total > _exits)
        {
            (_roundsWithExits, _exitedAt) = (_roundsWithExits + 1, time.GetTimestamp());
        }
        else if (time.GetElapsedTime(_exitedAt) >= s_stableAfter)
        {
            _roundsWithExits = 0;
        }

        _exits = total;
    }

    public void RecordRestart()
    {
        _restarts = time.GetElapsedTime(_restartedAt) > 2 * s_maxBackoff ? 1 : _restarts + 1;
        _restartedAt = time.GetTimestamp();
    }

    // The node's pods do not depend on the other components, so moving them would gain nothing.
    private NodeProblem Failure(string reason, string symptom)
    {
        var runsPods = name is MachineComponents.Containerd or MachineComponents.Kubelet or MachineComponents.Proxy;
        return new(
            NodeProblems.Component,
            runsPods ? reason : NodeProblems.DependencyFailing,
            $"{name} {symptom}: see its log"
        );
    }
}
