using CsCheck;
using Trireme.Cluster.Upgrades;
using static Trireme.Cluster.Tests.Upgrades.TestPrograms;

namespace Trireme.Cluster.Tests.Upgrades;

public sealed class UpgradePlannerTests
{
    [Fact]
    public void Servers_come_first_the_stores_leader_last_of_them_and_then_kubelets()
    {
        var leader = Server("a", Program(30)) with { LeadsStore = true };
        var turns = UpgradePlanner.Turns(new(Program(31)), [leader, Server("b", Program(30)), Server("c", Program(30)), Worker("w", Program(30))]);
        Assert.Equal(["b", "c", "a"], turns.Where(t => t.Part == MachinePart.ControlPlane).Select(t => t.Machine));
        Assert.All(turns.Take(3), t => Assert.Equal(MachinePart.ControlPlane, t.Part));
        Assert.Equal(4, turns.Count(t => t.Part == MachinePart.Node));
    }

    [Fact]
    public void On_the_way_down_kubelets_come_first()
    {
        var turns = UpgradePlanner.Turns(new(Program(30)), [Server("a", Program(31)), Worker("w", Program(31))]);
        Assert.Equal([MachinePart.Node, MachinePart.Node, MachinePart.ControlPlane], turns.Select(t => t.Part));
    }

    [Fact]
    public void Nobody_changes_before_all_have_the_program()
    {
        var without = Worker("w", Program(30)) with { Report = Worker("w", Program(30)).Report! with { Holds = null } };
        Assert.IsType<UpgradeStep.Wait>(UpgradePlanner.Next(Order(Program(31)), [Server("a", Program(30)), without]));
        Assert.IsType<UpgradeStep.Give>(UpgradePlanner.Next(Order(Program(31)), [Server("a", Program(30)), Worker("w", Program(30))]));
    }

    [Fact]
    public void Nobody_changes_while_a_server_is_unwell_and_workers_that_are_off_are_left_out()
    {
        var order = Order(Program(31));
        Assert.IsType<UpgradeStep.Wait>(UpgradePlanner.Next(order, [Server("a", Program(30)), Server("b", Program(30)) with { Trouble = "it is off" }]));
        Assert.IsType<UpgradeStep.Done>(UpgradePlanner.Next(order, [Server("a", Program(31)), Worker("w", Program(30)) with { Trouble = "it is off" }]));
    }

    [Fact]
    public void A_machine_that_went_back_stops_the_others_and_a_new_order_may_try_again()
    {
        var order = Order(Program(31));
        var failed = Server("a", Program(30)) with { Report = Server("a", Program(30)).Report! with { Failure = new UpgradeFailure(order.Id, "it is broken") } };
        Assert.Equal("a: it is broken", Assert.IsType<UpgradeStep.Fail>(UpgradePlanner.Next(order, [failed, Server("b", Program(30))])).Reason);
        Assert.IsType<UpgradeStep.Give>(UpgradePlanner.Next(order with { Id = "another" }, [failed, Server("b", Program(30))]));
    }

    [Fact]
    public void A_new_order_waits_for_the_machine_that_changes_for_the_last_one()
    {
        var changing = Server("a", Program(31)) with { Report = Server("a", Program(31)).Report! with { Changing = true } };
        Assert.IsType<UpgradeStep.Wait>(UpgradePlanner.Next(Order(Program(30)), [changing, Server("b", Program(30))]));
    }

    /// <summary>Whatever the cluster looks like when it begins, and whatever is ordered in the midst of it.</summary>
    [Fact]
    public void No_kubelet_is_ever_newer_than_a_server_one_machine_changes_at_a_time_and_it_comes_to_an_end()
    {
        Situations.Sample(situation =>
        {
            var (machines, targets) = situation;
            foreach (var (target, steps) in targets)
            {
                var order = Order(Program(target, 'b'));
                machines = [.. machines.Select(m => m with { Report = m.Report! with { Holds = order.Program.Hash } })];
                for (var i = 0; i < steps; i++)
                {
                    var step = UpgradePlanner.Next(order, machines);
                    if (step is UpgradeStep.Done)
                    {
                        Assert.All(machines, m => Assert.True(m.Report!.Node == order.Program && (!m.IsServer || m.Report.ControlPlane == order.Program)));
                        break;
                    }

                    order = order with { Turn = Assert.IsType<UpgradeStep.Give>(step).Turn };
                    Assert.IsType<UpgradeStep.Wait>(UpgradePlanner.Next(order, machines));
                    machines = Change(machines, order);
                    Assert.True(machines.Max(m => m.Report!.Node.Version)! <= machines.Where(m => m.IsServer).Min(m => m.Report!.ControlPlane!.Version)!);
                    Assert.True(i < machines.Count * 2, "it goes round in a circle");
                }
            }
        });
    }

    private static Gen<(List<UpgradeMachine> Machines, (int Target, int Steps)[] Targets)> Situations { get; } =
        from servers in Gen.Int[30, 32].Array[1, 5]
        from workers in Gen.Int[0, 2].Array[0, 4]
        from behind in Gen.Int[0, 2].Array[5]
        from leader in Gen.Int[0, 4]
        from targets in Gen.Select(Gen.Int[29, 33], Gen.Int[0, 20]).Array[1, 3]
        select (
            servers.Select((version, i) => Server($"s{i}", Program(version)) with { LeadsStore = i == leader })
                .Select((m, i) => m with { Report = m.Report! with { Node = Program(servers.Min() - behind[i]) } })
                .Concat(workers.Select((back, i) => Worker($"w{i}", Program(servers.Min() - back)))).ToList(),
            targets);

    private static List<UpgradeMachine> Change(List<UpgradeMachine> machines, UpgradeOrder order) => [.. machines.Select(m => m.Name != order.Turn!.Machine ? m
        : m with { Report = order.Turn.Part == MachinePart.ControlPlane ? m.Report! with { ControlPlane = order.Program } : m.Report! with { Node = order.Program } })];

    private static UpgradeOrder Order(ProgramId program) => new() { Id = "1", Program = program };

    private static UpgradeMachine Server(string name, ProgramId program) => new(name, true, new ProgramReport { ControlPlane = program, Node = program, Holds = Program(31).Hash });

    private static UpgradeMachine Worker(string name, ProgramId program) => new(name, false, new ProgramReport { Node = program, Holds = Program(31).Hash });
}
