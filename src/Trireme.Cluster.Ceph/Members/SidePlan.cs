using System.Net;
using System.Text.Json;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

internal sealed record SideMachine(string Name, string Address, bool IsServer)
{
    public bool HasDisks { get; init; }
}

/// <summary>A zone, or a single machine.</summary>
internal sealed record Side(string Name, SideMachine[] Machines)
{
    public bool Has(string machine) => Machines.Any(member => member.Name == machine);

    public List<IPAddress> Addresses() => [.. Machines.Select(machine => IPAddress.Parse(machine.Address))];
}

/// <summary>Who stands where in a cluster with two sides. Each machine keeps it on disk, for use without the API.</summary>
/// <param name="Key">Authenticates the exchange with the witness.</param>
/// <param name="Sides">Two, or none while the disks are not on exactly two sides. The first wins a tie.</param>
internal sealed record SidePlan(byte[] Key, Side[] Sides)
{
    /// <summary>The address of the witness that has a monitor.</summary>
    public string? Witness { get; init; }

    /// <summary>The side that has more of the current data.</summary>
    public string? Preferred { get; init; }

    /// <summary>The side for whose newer data the other is waiting.</summary>
    public string? Needed { get; init; }

    /// <summary>Null without two sides.</summary>
    /// <exception cref="Primitives.ConfigurationException">The file is damaged.</exception>
    public static SidePlan? Load(CephDirectory directory) =>
        NodeState.Read(directory.Sides, MembersJson.Default.SidePlan, IsValid);

    public static void Save(CephDirectory directory, SidePlan? plan)
    {
        if (plan is null)
        {
            File.Delete(directory.Sides);
        }
        else
        {
            LocalDaemons.EnsureFile(directory.Sides, JsonSerializer.Serialize(plan, MembersJson.Default.SidePlan));
        }
    }

    public Side OtherThan(string side) => Sides[0].Name == side ? Sides[1] : Sides[0];

    private static bool IsValid(SidePlan plan) =>
        plan is { Key.Length: > 0, Sides: [] or [not null, not null] }
        && (plan.Witness is null || IPAddress.TryParse(plan.Witness, out _))
        && plan.Sides.All(side =>
            side.Machines.Length > 0 && side.Machines.All(machine => IPAddress.TryParse(machine?.Address, out _))
        );
}
