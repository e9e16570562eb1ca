using System.Text.RegularExpressions;

namespace Trireme.Lab;

/// <summary>What the user asked <c>up</c> for.</summary>
/// <param name="Name">Name of the lab.</param>
/// <param name="Servers">Number of machines with a control plane.</param>
/// <param name="Workers">Number of machines without one.</param>
/// <param name="Zones">Number of failure zones, over which machines are dealt in turn.</param>
/// <param name="Egress">Whether machines may reach addresses outside the lab.</param>
/// <param name="Simulated">Whether nodes are simulated.</param>
/// <param name="Witness">Whether there is a machine more that only holds a store member.</param>
/// <param name="Family">The IP families of the cluster.</param>
public sealed partial record LabPlan(string Name, int Servers, int Workers, int Zones, bool Egress, bool Simulated, bool Witness = false, LabFamily Family = LabFamily.IPv4)
{
    /// <summary>Zones are named by letters.</summary>
    public const int MaxZones = 26;

    /// <summary>As many as find a range for their pods.</summary>
    public const int MaxSimulatedNodes = 16_384;

    private const int MaxMachines = 90;

    /// <summary>How many simulated nodes there are in all, the machines among them; null for the machines alone.</summary>
    public int? SimulatedNodes { get; init; }

    /// <summary>The size of each machine; null for the defaults.</summary>
    public MachineSize? Size { get; init; }

    /// <summary>The zone of each machine, where a cluster file names them; empty for none.</summary>
    public IReadOnlyList<string>? MachineZones { get; init; }

    /// <summary>The zone of the machine with a number, counted from 0.</summary>
    public static string ZoneOf(int number, int zones) => $"zone-{(char)('a' + (number % zones))}";

    /// <summary>Deals machines over zones and gives them addresses.</summary>
    /// <param name="index">The lab's number.</param>
    /// <exception cref="LabException">The plan asks for what cannot be built.</exception>
    public LabSpec Lay(int index)
    {
        Check();
        var addresses = new LabAddresses(index, Family == LabFamily.IPv6);
        var machines = new List<LabMachine>(Servers + Workers);
        for (var i = 0; i < Servers + Workers; i++)
        {
            var server = i < Servers;
            var ordinal = server ? i + 1 : i - Servers + 1;
            var address = Simulated ? $"127.99.{index}.{i + 1}" : addresses.Machine(i + 1);
            machines.Add(new LabMachine($"{(server ? "server" : "worker")}-{ordinal}", server, ZoneOf(ordinal - 1, Zones), address));
        }

        if (Witness)
        {
            machines.Add(new LabMachine("witness-1", Server: false, ZoneOf(Servers, Zones), addresses.Machine(machines.Count + 1), Witness: true));
        }

        if (MachineZones is { } zones)
        {
            machines = [.. machines.Select((machine, number) => machine with { Zone = zones[number] })];
        }

        return new LabSpec(Name, index, Egress, Simulated, machines, Family, SimulatedNodes > machines.Count ? new Crowd(SimulatedNodes.Value - machines.Count, Zones) : null) { Size = Size };
    }

    /// <summary>Whether a lab may be called so. Folders and namespaces bear the name, so that nothing else may become a path.</summary>
    public static bool IsName(string name) => LabName().IsMatch(name);

    /// <summary>The cause and the remedy when <see cref="IsName"/> says no.</summary>
    public static string WhyNoName(string name) =>
        $"--name \"{name}\" is invalid: use at most 20 lower case letters, digits and '-', beginning with a letter and not ending with '-'";

    private void Check()
    {
        if (!IsName(Name))
        {
            throw new LabException(WhyNoName(Name));
        }

        if (Servers is < 1 or > 9)
        {
            throw new LabException($"--servers {Servers} is invalid: a control plane has 1 to 9 servers (3 tolerate the loss of one, 5 of two)");
        }

        if (Workers < 0 || Servers + Workers > MaxMachines)
        {
            throw new LabException($"--workers {Workers} is invalid: a lab has at most {MaxMachines} machines");
        }

        Size?.Check();
        if (Size is not null && Simulated)
        {
            throw new LabException("--memory, --pids and --disk cannot be used with --simulate-nodes: simulated nodes run no containers");
        }

        if (Witness && Simulated)
        {
            throw new LabException("--witness cannot be used with --simulate-nodes: a simulated lab has no etcd");
        }

        if (Family != LabFamily.IPv4 && Simulated)
        {
            throw new LabException("--ip-family cannot be used with --simulate-nodes: simulated pods have no network");
        }

        if (SimulatedNodes < Servers + Workers || SimulatedNodes > MaxSimulatedNodes)
        {
            throw new LabException($"--simulate-nodes {SimulatedNodes} is invalid: use {Servers + Workers} to {MaxSimulatedNodes} (the count includes servers and workers)");
        }

        if (Zones is < 1 or > MaxZones)
        {
            throw new LabException($"--zones {Zones} is invalid: use 1 to {MaxZones}");
        }
    }

    [GeneratedRegex(@"\A[a-z]([a-z0-9-]{0,18}[a-z0-9])?\z")]
    private static partial Regex LabName();
}
