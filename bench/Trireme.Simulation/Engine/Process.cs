using Microsoft.Extensions.Logging;

namespace Trireme.Simulation.Engine;

/// <summary>One life of a program. Its tasks and timers wait while it is halted, and never run once it is dead: no <c>finally</c>, no farewell.</summary>
/// <remarks>Processes share nothing but the <see cref="World"/>: one that completed another's task would run that one's code as its own.</remarks>
internal sealed class Process
{
    private readonly CancellationTokenSource _stop = new();
    private List<object>? _held;

    public Process(World world, string name)
    {
        (World, Name, Id) = (world, name, world.NewProcessId());
        Clock = new Clock(this);
        Logs = new Logs(world);
    }

    /// <summary>Raised at its end, when the kernel closes its connections.</summary>
    public event Action? Died;

    public World World { get; }

    public string Name { get; }

    public int Id { get; }

    public Clock Clock { get; }

    public ILoggerFactory Logs { get; }

    /// <summary>SIGTERM.</summary>
    public CancellationToken Stopping => _stop.Token;

    public bool IsDead { get; private set; }

    public bool IsHalted => _held is not null;

    /// <summary>When it last went on after a halt, in true time.</summary>
    public TimeSpan ResumedAt { get; private set; }

    /// <summary>Whether a step may run now. That of a halted process is kept for later.</summary>
    public bool Admits(object work)
    {
        _held?.Add(work);
        return !IsDead && !IsHalted;
    }

    public void Halt() => _held ??= [];

    public void Resume()
    {
        _held?.ForEach(work => World.Soon(this, work));
        (_held, ResumedAt) = (null, World.Now);
    }

    public void Terminate() => World.Soon(this, new Action(_stop.Cancel));

    public void Kill()
    {
        IsDead = true;
        Died?.Invoke();
    }

    /// <summary>Waits for a time between two numbers of seconds, by its own clock.</summary>
    public Task SleepAsync(double least, double most) => Task.Delay(World.Seconds(least, most), Clock, Stopping);
}
