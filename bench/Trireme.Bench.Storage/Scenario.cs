namespace Trireme.Bench.Storage;

internal enum Fault
{
    PowerCut,
    Hang,

    /// <summary>The machine loses Kubernetes, but its database still reaches Ceph and its clients.</summary>
    Partition,
    WipedDisk,
    AllOff,

    /// <summary>A partition with a planted bug that must fail the run: the old writer is not blocklisted.</summary>
    PlantedNoBlocklist,
}

/// <summary>What a seed selects: a fault, one of two databases, and the number of commits before the fault.</summary>
internal sealed record Scenario(int Seed, Fault Fault, int Victim, int Commits)
{
    private static readonly Fault[] s_faults = [.. Enum.GetValues<Fault>().Except([Fault.PlantedNoBlocklist])];

    /// <summary>Consecutive seeds take the faults in turn, unless one is given.</summary>
    public static Scenario Of(int seed, Fault? fault)
    {
        var random = new Random(seed);
        return new(seed, fault ?? s_faults[(seed - 1) % s_faults.Length], random.Next(2), random.Next(10, 60));
    }
}
