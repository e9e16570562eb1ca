using Trireme.Simulation.Engine;

namespace Trireme.Simulation.Wires;

/// <summary>The ways between machines, by their names, and who listens. A fault is in force for as long as it stands in its list.</summary>
internal sealed class Network(World world)
{
    public World World => world;

    public Dictionary<string, Process> Listening { get; } = [];

    /// <summary>Ways on which nothing arrives. What was sent does when they are whole again, as TCP has it.</summary>
    public List<(string From, string To)> Cut { get; } = [];

    /// <summary>Machines whose messages take up to a second.</summary>
    public List<string> Slow { get; } = [];

    /// <summary>Machines whose connections break at one message in twenty.</summary>
    public List<string> Flaky { get; } = [];

    public bool IsCutBetween(string one, string other) => Cut.Contains((one, other)) || Cut.Contains((other, one));

    public TimeSpan Latency(string from, string to) =>
        Slow.Contains(from) || Slow.Contains(to) ? world.Seconds(0.01, 1) : world.Chance(0.01) ? world.Seconds(0, 0.1) : world.Seconds(0.0001, 0.003);

    public bool Breaks(string from, string to) => (Flaky.Contains(from) || Flaky.Contains(to)) && world.Chance(0.05);
}
