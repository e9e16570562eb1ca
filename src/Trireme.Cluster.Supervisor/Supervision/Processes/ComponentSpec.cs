namespace Trireme.Cluster.Supervision.Processes;

/// <summary>A program that the supervisor keeps running.</summary>
/// <param name="Name">Name of the component, its log and its pid file.</param>
/// <param name="Command">Path of the program.</param>
/// <param name="Arguments">Its command line.</param>
public sealed record ComponentSpec(string Name, string Command, IReadOnlyList<string> Arguments)
{
    /// <summary>Variables added to the supervisor's own environment.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();

    /// <summary>Variables of the supervisor's environment that it must not inherit.</summary>
    public IReadOnlyList<string> RemovedVariables { get; init; } = [];

    /// <summary>Whether it is restarted when a supervisor finds it running in another version than <see cref="Command"/> has by now: after an upgrade all parts of Trireme are of one.</summary>
    public bool FollowsUpgrade { get; init; }

    /// <summary>A variable of <see cref="Environment"/>: a process found with another value is restarted.</summary>
    public string? RevisionVariable { get; init; }

    /// <summary>What asks the program to end.</summary>
    public Signal StopSignal { get; init; } = Signal.Terminate;

    /// <summary>After this it is killed.</summary>
    public TimeSpan StopTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The kernel's preference for killing it when memory is short (-1000 never, 1000 first); applied where the kernel allows.</summary>
    public int OomScoreAdjust { get; init; }

    /// <summary>How far it stands back when processors are short (-20 first, 19 last; nice(2)); applied where the kernel allows.</summary>
    public int Nice { get; init; }

    /// <summary>Whether it starts as an <see cref="Primitives.Processes.IoFlusher"/>; applied where the kernel allows.</summary>
    public bool IsIoFlusher { get; init; }

    /// <summary>
    /// Files that are removed before each start: pid files of the program's own, which after a power cut name a process that is somebody else by now.
    /// </summary>
    public IReadOnlyList<string> RemovedBeforeStart { get; init; } = [];

    /// <summary>Says before each start why the program must not run now; null when it may.</summary>
    public Func<string?> Obstacle { get; init; } = static () => null;

    /// <summary>Adapts the command line to the moment of each start.</summary>
    public Func<IReadOnlyList<string>, CancellationToken, Task<IReadOnlyList<string>>>? AdaptArguments { get; init; }

    /// <summary>The log is moved aside to <c>NAME.log.1</c> when it has grown to this.</summary>
    public long MaxLogBytes { get; init; } = DefaultMaxLogBytes;

    public const long DefaultMaxLogBytes = 32 << 20;
}

/// <summary>Signals that the supervisor sends; values are those of Linux.</summary>
public enum Signal
{
    Hangup = 1,
    Interrupt = 2,
    Kill = 9,
    Terminate = 15,
    Continue = 18,
    Stop = 19,
}
