using Trireme.Simulation.Engine;
using Trireme.Simulation.Wires;

namespace Trireme.Simulation.Scenarios;

/// <summary>Strikes daemons with faults that overlap, takes each back after a while, and waits for the calm after them.</summary>
/// <remarks>Each run has only some kinds of faults and a pace of its own: one in which everything always fails gets nowhere, and finds nothing.</remarks>
internal sealed class Nemesis
{
    private readonly Process _director;
    private readonly World _world;
    private readonly Network _network;
    private readonly List<Daemon> _victims = [];
    private readonly List<Func<Daemon, Task>> _faults;

    public Nemesis(Process director, Network network)
    {
        (_director, _world, _network) = (director, director.World, network);
        _faults =
        [
            CrashAsync, RestartAsync, HaltAsync, CutAsync, IsolateAsync, SetClockAsync,
            victim => WhileAsync($"{victim.Name} is slow", network.Slow, victim.Name),
            victim => WhileAsync($"{victim.Name} is flaky", network.Flaky, victim.Name),
        ];
    }

    /// <summary>Who holds which Lease. They are struck more often than others.</summary>
    public Dictionary<string, string> Leaders { get; } = [];

    public void Add(Daemon victim) => _victims.Add(victim);

    /// <summary>Adds a fault that is over at once.</summary>
    public void Add(string name, Action fault) => _faults.Add(_ =>
    {
        _world.Tell($"FAULT {name}");
        fault();
        return Task.CompletedTask;
    });

    /// <summary>Starts victims, named <c>KIND-1</c> and so on.</summary>
    public List<Daemon> Start(string kind, int count, Func<Process, Task> main)
    {
        List<Daemon> started = [.. Enumerable.Range(1, count).Select(n => new Daemon(_world, $"{kind}-{n}", main))];
        _victims.AddRange(started);
        return started;
    }

    /// <summary>Completes when the time is over and every fault is taken back.</summary>
    public async Task RageAsync(TimeSpan duration)
    {
        var (end, pace) = (_world.Now + duration, _world.OneOf([1.0, 2, 4]));
        List<Func<Daemon, Task>> faults = [_world.OneOf(_faults), .. _faults.Where(_ => _world.Chance(0.5))];
        var struck = new List<Task>();
        while (_world.Now < end)
        {
            await _director.SleepAsync(0, pace);
            struck.Add(_world.OneOf(faults)(Aim()));
        }

        await Task.WhenAll(struck);
        _world.Tell("CALM");
    }

    /// <summary>Waits until nothing is amiss; what still is after the bound is a violation.</summary>
    public async Task AwaitAsync(TimeSpan bound, Func<string?> amiss)
    {
        var end = _world.Now + bound;
        while (amiss() is { } what)
        {
            _world.Demand(_world.Now < end, $"after {bound.TotalSeconds} s without faults {what}");
            await _director.SleepAsync(0.5, 1);
        }
    }

    private Daemon Aim() => _world.OneOf(_victims.FindAll(v => Leaders.ContainsValue(v.Name)) is { Count: > 0 } leaders && _world.Chance(0.35) ? leaders : _victims);

    private async Task CrashAsync(Daemon victim)
    {
        _world.Tell($"FAULT {victim.Name} is killed");
        victim.Process?.Kill();
        await _director.SleepAsync(0, 6);
        victim.Start();
    }

    private async Task RestartAsync(Daemon victim)
    {
        _world.Tell($"FAULT {victim.Name} is told to stop");
        var process = victim.Process;
        process?.Terminate();
        await AwaitAsync(TimeSpan.FromMinutes(2), () => process is { IsDead: false } ? $"{victim.Name} has not stopped" : null);
        victim.Start();
    }

    private async Task HaltAsync(Daemon victim)
    {
        _world.Tell($"FAULT {victim.Name} is halted");
        var process = victim.Process;
        process?.Halt();
        await HoldAsync();
        _world.Tell($"OVER {victim.Name} is halted");
        process?.Resume();
    }

    private Task CutAsync(Daemon victim)
    {
        var (one, other) = (victim.Name, _world.OneOf([.. _network.Listening.Keys, victim.Name]));
        return _world.Random.Next(3) switch
        {
            0 => WhileAsync($"{one} is not heard by {other}", _network.Cut, (one, other)),
            1 => WhileAsync($"{other} is not heard by {one}", _network.Cut, (other, one)),
            _ => WhileAsync($"{one} is cut from {other}", _network.Cut, (one, other), (other, one)),
        };
    }

    private Task IsolateAsync(Daemon victim) =>
        WhileAsync($"{victim.Name} is cut from all", _network.Cut, [.. _victims.SelectMany(other => new[] { (victim.Name, other.Name), (other.Name, victim.Name) })]);

    private async Task SetClockAsync(Daemon victim)
    {
        var (clock, jump) = (victim.Process?.Clock, _world.Seconds(-60, 60));
        _world.Tell($"FAULT the clock of {victim.Name} jumps by {jump.TotalSeconds:F1} s");
        clock?.Skew += jump;
        await HoldAsync();
        clock?.Skew -= jump;
    }

    private async Task WhileAsync<T>(string fault, List<T> inForce, params T[] entries)
    {
        _world.Tell($"FAULT {fault}");
        inForce.AddRange(entries);
        await HoldAsync();
        _world.Tell($"OVER {fault}");
        Array.ForEach(entries, entry => inForce.Remove(entry));
    }

    /// <summary>Mostly about as long as a Lease lasts; sometimes so long that a node counts as lost.</summary>
    private Task HoldAsync() => _world.Chance(0.1) ? _director.SleepAsync(10, 30) : _director.SleepAsync(0, 8);
}
