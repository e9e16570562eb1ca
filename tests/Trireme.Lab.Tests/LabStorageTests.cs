namespace Trireme.Lab.Tests;

public class LabStorageTests
{
    private static readonly LabPlan s_plan = new(
        "a",
        Servers: 3,
        Workers: 0,
        Zones: 3,
        Egress: false,
        Simulated: false
    );

    [Fact]
    public void Storage_needs_three_real_machines_with_enough_disk()
    {
        Assert.Null(ProblemOf(s_plan));
        Assert.Null(ProblemOf(s_plan with { Servers = 1, Workers = 2, Size = new(DiskBytes: 8L << 30) }));
        Assert.Null(ProblemOf(s_plan with { Servers = 2, Witness = true }));
        Assert.Contains("3 nodes", ProblemOf(s_plan with { Servers = 1, Workers = 1 }));
        Assert.Contains("--simulate-nodes", ProblemOf(s_plan with { Simulated = true }));
        Assert.Contains("--disk", ProblemOf(s_plan with { Size = new(DiskBytes: 4L << 30) }));
    }

    private static string? ProblemOf(LabPlan plan) => LabStorage.ProblemOf(plan.Lay(1));
}
