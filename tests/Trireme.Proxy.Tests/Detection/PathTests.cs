using System.Net;
using Trireme.Component.Reachability;
using Trireme.Proxy.Detection;

namespace Trireme.Proxy.Tests.Detection;

[Collection<Simulations>]
public sealed class PathTests(ITestOutputHelper output)
{
    private const string FirstPodsAvoided = "10.201.0.0/24=Unreachable";

    [Theory]
    [InlineData(2, 1650)]
    [InlineData(6, 1650)]
    [InlineData(50, 2500)]
    public void Both_ends_avoid_a_broken_tunnel_and_nobody_is_reported_or_isolated(int size, int milliseconds)
    {
        foreach (var phase in (int[])[50, 250, 450])
        {
            var cluster = Start(size);
            cluster.Run(phase);

            cluster[0].Blocked.Add(cluster[0].Gateway);
            cluster.Run(milliseconds);

            Assert.All(cluster.Machines[1..], machine => Assert.Equal(FirstPodsAvoided, Avoided(machine)));
            Assert.Equal((2 * (size - 1), 0), (cluster.PathVerdicts, cluster.UnreachableVerdicts));
            Assert.All(cluster.Machines, machine => Assert.Empty(machine.Detector.View.Reported));
            Assert.False(cluster[0].Detector.View.IsIsolated(_ => true));

            cluster[0].Blocked.Clear();
            cluster.Run(6000);
            Assert.All(cluster.Machines, machine => Assert.Empty(Avoided(machine)));
        }
    }

    [Fact]
    public void A_broken_second_family_affects_only_its_address_and_the_node_that_lost_it()
    {
        var cluster = Start(3);

        cluster[1].Blocked.Add(IPAddress.Parse("fd00::1:0"));
        cluster.Run(1650);

        Assert.Equal(["", "fd00::1:0/128=Unreachable", ""], cluster.Machines.Select(Avoided));
    }

    [Fact]
    public void A_path_is_judged_only_after_it_has_answered_the_current_source()
    {
        var cluster = new SimulatedCluster(2, hasPaths: true);
        cluster[0].HasBridge = false;
        cluster[1].Blocked.Add(cluster[0].Gateway);
        cluster.Run(10_000);

        cluster[0].HasBridge = true;
        cluster.Run(10_000);

        Assert.Equal(0, cluster.PathVerdicts);
    }

    [Fact]
    public void A_node_without_a_bridge_also_finds_a_broken_path()
    {
        var cluster = new SimulatedCluster(2, hasPaths: true);
        cluster[1].HasBridge = false;
        cluster.Run(1000);

        cluster[0].Blocked.Add(cluster[0].Gateway);
        cluster.Run(1650);

        Assert.Equal(["", FirstPodsAvoided], cluster.Machines.Select(Avoided));
    }

    [Fact]
    public void Half_an_hour_of_packet_loss_and_proxy_failures_breaks_no_path()
    {
        var cluster = Start(3);
        cluster.Loss = 0.1;
        for (var i = 0; i < 180; i++)
        {
            cluster[0].Proxy = i % 2 == 0 ? Daemon.Stopped : Daemon.Frozen;
            cluster.Run(i * 50);
            cluster[0].Proxy = Daemon.Running;
            cluster.Run(10_000 - (i * 50));
        }

        Assert.Equal(0, cluster.PathVerdicts);
    }

    [Fact]
    public void Paths_delay_neither_the_verdict_on_a_node_nor_its_return()
    {
        var cluster = Start(2);

        cluster[0].Side = 1;
        cluster.Run(1250);
        Assert.Equal(Verdict.Unreachable, cluster[1].Detector.View.Addresses.Of(cluster[0].Gateway));

        cluster.Run(10_000);
        cluster[0].Side = 0;
        cluster.Run(1500);
        Assert.Equal(("", 0), (Avoided(cluster[1]), cluster.PathVerdicts));
    }

    [Fact]
    public void A_verdict_outlasts_proxy_restarts_but_not_a_rollback()
    {
        var cluster = Start(2);
        cluster[1].RestartProxy();
        cluster[0].Blocked.Add(cluster[1].Gateway);
        cluster.Run(1650);

        cluster[1].RestartProxy();
        cluster[0].Proxy = Daemon.Stopped;
        cluster.Run(20_000);
        Assert.Equal(FirstPodsAvoided, Avoided(cluster[1]));

        cluster.Run(11_000);
        Assert.Empty(Avoided(cluster[1]));
    }

    [Fact]
    public void A_flapping_path_stays_avoided_for_longer()
    {
        var cluster = Start(2);
        foreach (var expected in (Verdict[])[Verdict.Reachable, Verdict.Reachable, Verdict.Recovering])
        {
            cluster[0].Blocked.Add(cluster[0].Gateway);
            cluster.Run(2000);
            cluster[0].Blocked.Clear();
            cluster.Run(3500);

            Assert.Equal(expected, cluster[1].Detector.View.Addresses.Of(cluster[0].Gateway));
        }
    }

    [Fact]
    public void The_cost_of_paths_does_not_grow_with_the_cluster()
    {
        var (small, large) = (SentPerSecond(20), SentPerSecond(80));

        output.WriteLine($"Messages per node and second with two paths: {small:0} of 20 nodes, {large:0} of 80");
        Assert.InRange(large, small * 0.9, small * 1.1);

        // One chance hint to all nodes shows in a single run.
        static double SentPerSecond(int size) => Enumerable.Range(1, 5).Average(seed => Measure(size, seed));

        static double Measure(int size, int seed)
        {
            var cluster = Start(size, seed);
            cluster.Machines.ForEach(machine => machine.Sent = 0);
            cluster.Loss = 0.05;
            cluster.Run(6000);
            return cluster.Machines.Average(machine => machine.Sent) / 6;
        }
    }

    private static SimulatedCluster Start(int size, int seed = 1)
    {
        var cluster = new SimulatedCluster(size, seed, haveMet: false, hasPaths: true);
        cluster.Run(2000);
        return cluster;
    }

    private static string Avoided(SimulatedCluster.Machine machine) => machine.Detector.View.Addresses.ToString();
}
