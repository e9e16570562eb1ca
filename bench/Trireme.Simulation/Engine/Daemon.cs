namespace Trireme.Simulation.Engine;

/// <summary>A program on a machine of its own, through all its lives. That it fails is a violation.</summary>
internal sealed class Daemon
{
    private readonly World _world;
    private readonly Func<Process, Task> _main;
    private Process? _last;

    /// <summary>Starts it.</summary>
    public Daemon(World world, string name, Func<Process, Task> main)
    {
        (_world, Name, _main) = (world, name, main);
        Start();
    }

    public string Name { get; }

    /// <summary>Null while it does not run.</summary>
    public Process? Process => _last is { IsDead: false } ? _last : null;

    /// <summary>Does nothing while it runs.</summary>
    public void Start()
    {
        if (Process is null)
        {
            var process = _last = new Process(_world, Name);
            _world.Soon(process, new Action(() => _ = LiveAsync(process)));
        }
    }

    private async Task LiveAsync(Process process)
    {
        try
        {
            await _main(process);
        }
        catch (OperationCanceledException) when (process.Stopping.IsCancellationRequested)
        {
            // Asked to.
        }
        catch (Exception e)
        {
            _world.Fail($"{Name} died of {e}");
        }

        process.Kill();
    }
}
