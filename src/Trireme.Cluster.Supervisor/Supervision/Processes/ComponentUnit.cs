using Microsoft.Extensions.Logging;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>
/// Keeps one component as it is wanted: finds it running or starts it, waits for its end, starts it again after a back-off.
/// </summary>
/// <remarks>
/// <code>
///              wanted                    ended
///   Stopped ───────────► Running ─────────────────► BackOff ──► Running
///      ▲                    │  │ not wanted: signal, wait, kill
///      └────────────────────┴──┘
/// </code>
/// The owner runs <see cref="RunAsync"/>; the other methods may be called from any thread. When <see cref="RunAsync"/> is cancelled the
/// component is left running: that is what lets a new supervisor adopt it.
/// </remarks>
internal sealed class ComponentUnit
{
    private readonly Lock _lock = new(); // guards every mutable field below
    private readonly string _pidFile;
    private readonly string _logFile;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly RestartBackoff _backoff = new();
    private TaskCompletionSource _changed = NewSignal(); // completes when wanted or the spec changed
    private TaskCompletionSource? _ended; // of the current run, from before the start until after the end; null between runs
    private ComponentSpec _spec;
    private LinuxProcess? _process;
    private LinuxProcess? _last; // that was seen running, in case that the pid file does not tell
    private bool _wanted = true;
    private bool _adopted;
    private bool _killed;
    private int _starts;
    private int _unrequestedExits;
    private string _state = ComponentStatus.Stopped;
    private DateTimeOffset _since;
    private string? _lastExit;

    public ComponentUnit(ComponentSpec spec, MachineDirectory directory, TimeProvider time, ILogger logger)
    {
        _spec = spec;
        _pidFile = directory.PidFileOf(spec.Name);
        _logFile = directory.LogOf(spec.Name);
        _time = time;
        _logger = logger;
        _since = time.GetUtcNow();
    }

    public string Name => _spec.Name;

    /// <summary>The command line for the next start.</summary>
    public ComponentSpec Spec
    {
        get
        {
            lock (_lock)
            {
                return _spec;
            }
        }

        set
        {
            lock (_lock)
            {
                _spec = value;
            }
        }
    }

    public ComponentStatus Status()
    {
        lock (_lock)
        {
            return Recorded() with
            {
                State = _state == ComponentStatus.Running && _process is { IsStopped: true } ? ComponentStatus.Paused : _state,
                Pid = _process is { IsAlive: true } alive ? alive.Pid : null,
            };
        }
    }

    /// <summary>The status without asking the kernel: it has no PID, and is never paused.</summary>
    public ComponentStatus Recorded()
    {
        lock (_lock)
        {
            return new ComponentStatus
            {
                Name = Name,
                State = _state,
                Restarts = Math.Max(0, _starts - 1),
                Since = _since,
                LastExit = _lastExit,
                Adopted = _adopted,
            };
        }
    }

    /// <summary>The process, unless it is being stopped, and how often one has ended without a request.</summary>
    public (LinuxProcess? Process, int Exits) Observe()
    {
        lock (_lock)
        {
            return (_wanted ? _process : null, _unrequestedExits);
        }
    }

    /// <summary>Wants the component to run, and at once: a pending back-off ends.</summary>
    public void Start() => Want(true);

    /// <summary>Sends a signal to the running process; false when there is none.</summary>
    public bool Send(Signal signal)
    {
        LinuxProcess? process;
        lock (_lock)
        {
            process = _process;
            _killed |= signal == Signal.Kill;
        }

        return process?.Send(signal) == true;
    }

    /// <summary>Asks the component to end, kills it when it does not, and leaves it so. Completes when it has ended.</summary>
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        Want(false);
        await EndAsync(cancellationToken);
        Task? ended;
        lock (_lock)
        {
            ended = _ended?.Task;
        }

        if (ended is not null)
        {
            await ended.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Ends the component and starts it again with the newest command line, unless it is told to stop meanwhile.</summary>
    public async Task RestartAsync(CancellationToken cancellationToken)
    {
        Task changed;
        lock (_lock)
        {
            _killed = true; // a restart on demand is no failure: no back-off
            changed = _changed.Task;
        }

        await EndAsync(cancellationToken);
        lock (_lock)
        {
            if (_wanted || !changed.IsCompleted)
            {
                Start();
            }
        }
    }

    /// <summary>Keeps the component as wanted until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            bool run;
            lock (_lock)
            {
                changed = _changed.Task;
                run = _wanted || Living() is not null;
                _ended = run ? NewSignal() : null;
            }

            if (!run)
            {
                SetState(ComponentStatus.Stopped);
                await changed.WaitAsync(cancellationToken);
                continue;
            }

            var started = _time.GetTimestamp();
            try
            {
                await RunOnceAsync(cancellationToken);
            }
            catch (Exception e) when (!cancellationToken.IsCancellationRequested)
            {
                // Whatever it was: the next look finds the process if it runs, and starts one if not.
                _logger.LogError(e, "Failed to monitor component {Name}", Name);
                SetEnded(e.Message);
            }

            TimeSpan delay;
            lock (_lock)
            {
                if (!_wanted)
                {
                    continue;
                }

                _unrequestedExits += _killed ? 0 : 1;
                if (_killed)
                {
                    _backoff.Reset();
                    _killed = false;
                }

                delay = _backoff.Next(_time.GetElapsedTime(started));
                changed = _changed.Task;
            }

            SetState(ComponentStatus.BackOff);
            _logger.LogWarning("Component {Name} exited ({Exit}): restarting in {Delay} s", Name, _lastExit, delay.TotalSeconds);
            await Task.WhenAny(Task.Delay(delay, _time, cancellationToken), changed);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Moves the log aside when it has grown too large.</summary>
    public void RotateLog() => LogFile.Rotate(_logFile, Spec.MaxLogBytes);

    private async Task RunOnceAsync(CancellationToken cancellationToken)
    {
        if (Living() is { } found)
        {
            SetRunning(found, adopted: true);
            _logger.LogInformation("Component {Name} is already running as process {Pid}", Name, found.Pid);
            var isOutdated = Spec.RevisionVariable is { } variable && found.Lacks(variable, Spec.Environment[variable]);
            if (isOutdated || (Spec is { FollowsUpgrade: true, Command: var program } && await Task.Run(() => found.RunsOther(program), cancellationToken)))
            {
                _logger.LogInformation("Component {Name} runs a different version: restarting it", Name);
                lock (_lock)
                {
                    _killed = true;
                }

                await EndAsync(cancellationToken);
            }

            await EndIfUnwantedAsync(cancellationToken);
            await found.WaitForExitAsync().WaitAsync(cancellationToken);
            if (!ProcessLauncher.HasStarted(found))
            {
                found.Reap();
            }

            SetEnded("unknown: it was not a child of this supervisor");
            return;
        }

        var spec = Spec;
        if (spec.AdaptArguments is { } adapt)
        {
            spec = spec with { Arguments = await adapt(spec.Arguments, cancellationToken) };
        }

        lock (_lock)
        {
            _starts++;
        }

        if (spec.Obstacle() is { } obstacle)
        {
            SetEnded(obstacle);
            return;
        }

        using var child = ProcessLauncher.Start(spec, _pidFile, _logFile);
        if (LinuxProcess.Find(child.Id) is { } process)
        {
            SetRunning(process, adopted: false);
        }

        await EndIfUnwantedAsync(cancellationToken);
        await child.WaitForExitAsync(cancellationToken);
        SetEnded(child.ExitCode > 128 ? $"signal {child.ExitCode - 128}" : $"exit code {child.ExitCode}");
    }

    // A second one beside it would be worse than none: two stores on one directory, two holders of one address.
    private LinuxProcess? Living() => ProcessLauncher.Recall(_pidFile) ?? (_last is { IsAlive: true } ? _last : null);

    // Stop may have come between the decision to start and the start, when there was nothing yet to signal.
    private Task EndIfUnwantedAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_wanted)
            {
                return Task.CompletedTask;
            }
        }

        return EndAsync(cancellationToken);
    }

    private async Task EndAsync(CancellationToken cancellationToken)
    {
        LinuxProcess? process;
        ComponentSpec spec;
        lock (_lock)
        {
            process = _process;
            spec = _spec;
        }

        if (process is not { } running || !running.Send(spec.StopSignal))
        {
            return;
        }

        running.Send(Signal.Continue); // a halted process takes no signal but this one and the kill
        var exit = running.WaitForExitAsync();
        await Task.WhenAny(exit, Task.Delay(spec.StopTimeout, _time, cancellationToken));
        cancellationToken.ThrowIfCancellationRequested();
        if (running.Send(Signal.Kill))
        {
            _logger.LogWarning("Component {Name} did not stop within {Timeout} s and was killed", Name, spec.StopTimeout.TotalSeconds);
        }

        await exit.WaitAsync(cancellationToken);
    }

    private void Want(bool wanted)
    {
        lock (_lock)
        {
            _wanted = wanted;
            if (wanted)
            {
                _backoff.Reset();
            }

            _changed.TrySetResult();
            _changed = NewSignal();
        }
    }

    private void SetRunning(LinuxProcess process, bool adopted)
    {
        lock (_lock)
        {
            _process = process;
            _last = process;
            _adopted = adopted;
        }

        SetState(ComponentStatus.Running);
    }

    private void SetEnded(string how)
    {
        lock (_lock)
        {
            _process = null;
            _adopted = false;
            _lastExit = how;
            _ended?.TrySetResult();
            _ended = null;
        }
    }

    private void SetState(string state)
    {
        lock (_lock)
        {
            if (_state != state)
            {
                _state = state;
                _since = _time.GetUtcNow();
            }
        }
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
