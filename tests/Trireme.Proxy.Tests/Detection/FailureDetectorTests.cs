using System.Net;
using Trireme.Component.Reachability;
using Trireme.Proxy.Detection;

namespace Trireme.Proxy.Tests.Detection;

/// <summary>The large simulation's garbage collections would pause the tests that run on the real clock.</summary>
[CollectionDefinition(DisableParallelization = true)]
public sealed class Simulations;

[Collection<Simulations>]
public sealed class FailureDetectorTests(ITestOutputHelper output)
{
    [Fact]
    public void A_thousand_nodes_cost_each_as_much_as_fifty_and_all_learn_of_a_death_and_a_lost_zone()
    {
        var cluster = new SimulatedCluster(1000) { Loss = 0.05 };
        var (large, small) = (SentPerSecond(cluster), SentPerSecond(new SimulatedCluster(50) { Loss = 0.05 }));
        output.WriteLine($"Messages per node and second: {large:0} of 1,000 nodes, {small:0} of 50");
        Assert.InRange(large, small * 0.9, small * 1.1);
        Assert.Equal(0, cluster.UnreachableVerdicts);

        cluster[0].PowerOff();
        cluster.Run(1600);
        Assert.Equal(999, cluster.UnreachableVerdicts);

        cluster.Loss = 0;
        cluster.Machines[..334].ForEach(machine => machine.PowerOff());
        cluster.Run(7500);
        AssertEachSideKnowsTheOthers(cluster);
    }

    [Theory]
    [InlineData(2, 1, 1250)]
    [InlineData(3, 1, 1250)]
    [InlineData(50, 17, 1800)]
    [InlineData(50, 1, 3500)]
    [InlineData(150, 2, 7000)]
    public void Both_sides_of_a_partition_find_it_and_its_end(int size, int cutOff, int milliseconds)
    {
        var cluster = new SimulatedCluster(size, haveMet: false);
        cluster.Run(1000);

        cluster.Machines[..cutOff].ForEach(machine => machine.Side = 1);
        cluster.Run(milliseconds);

        AssertEachSideKnowsTheOthers(cluster);
        cluster.Machines.ForEach(machine => machine.Side = 0);
        cluster.Run(250);
        Assert.All(cluster.Machines, machine => Assert.Empty(machine.Detector.View.Reported));
        cluster.Run(12_000);
        AssertEachSideKnowsTheOthers(cluster);
    }

    [Fact]
    public void At_rest_one_step_sends_all_probes_also_after_loss_has_delayed_some()
    {
        var cluster = new SimulatedCluster(5, hasPaths: true) { Loss = 0.1 };
        cluster.Run(10_000);
        cluster.Loss = 0;
        cluster.Run(5000);

        cluster.Machines.ForEach(machine => machine.Steps = 0);
        cluster.Run(10_000);

        Assert.All(cluster.Machines, machine => Assert.Equal(50, machine.Steps));
        cluster[0].PowerOff();
        cluster.Run(1250);
        Assert.Equal(4, cluster.UnreachableVerdicts);
    }

    [Fact]
    public void A_late_node_shortens_no_peers_time_to_answer()
    {
        var cluster = new SimulatedCluster(2);
        cluster.Run(1000);
        cluster[0].PowerOff();
        cluster.Run(200);

        for (var step = 0; step < 15; step++)
        {
            cluster[1].Detector.Skip(100);
            cluster[1].Detector.Step();
        }

        Assert.Equal(0, cluster.UnreachableVerdicts);
    }

    [Fact]
    public void Probes_reach_the_shared_phase_from_any_other_without_being_late()
    {
        for (var phase = 0; phase < PeerTracker.ProbeInterval; phase++)
        {
            var step = DateTimeOffset.UnixEpoch.AddMilliseconds(phase);
            for (var round = 0; round < 15; round++)
            {
                var rest = DetectorThread.RestAfter(step, idleSteps: 3);
                Assert.InRange(rest.TotalMilliseconds, 50, 205);
                step += rest;
            }

            Assert.Equal(0, step.Millisecond % PeerTracker.ProbeInterval);
        }
    }

    [Fact]
    public void A_hung_node_stays_unreachable_although_its_kernel_accepts_connections()
    {
        var cluster = new SimulatedCluster(3);
        (cluster[0].Proxy, cluster[0].Kubelet) = (Daemon.Frozen, Daemon.Frozen);

        cluster.Run(1250);
        Assert.Equal(2, cluster.UnreachableVerdicts);
        cluster[1].RestartProxy();
        cluster.Run(60_000);
        Assert.Equal([cluster[0].Peer.Name], cluster[1].Detector.View.Reported);

        (cluster[0].Proxy, cluster[0].Kubelet) = (Daemon.Running, Daemon.Running);
        cluster.Run(1500);
        Assert.Equal((Verdict.Reachable, 2), (cluster[1].VerdictOn(cluster[0]), cluster.UnreachableVerdicts));
    }

    /// <summary>A stopped proxy also stands for an older version.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void No_component_failure_causes_a_verdict_despite_loss_and_an_earlier_failure(bool proxyFirst)
    {
        var seed = 0;
        foreach (var first in Enum.GetValues<Daemon>())
        {
            foreach (var second in (Daemon[])[Daemon.Stopped, Daemon.Frozen])
            {
                var cluster = new SimulatedCluster(3, ++seed) { Loss = 0.05 };
                var node = cluster[0];
                (node.Proxy, node.Kubelet) = proxyFirst ? (first, Daemon.Running) : (Daemon.Running, first);
                cluster.Run(60_000);
                (node.Proxy, node.Kubelet) = proxyFirst ? (first, second) : (second, first);
                cluster.Run(60_000);

                Assert.True(cluster.UnreachableVerdicts == 0, $"{first}, then {second}");
            }
        }
    }

    [Fact]
    public void Half_an_hour_of_packet_loss_causes_no_verdict()
    {
        var cluster = new SimulatedCluster(5) { Loss = 0.1 };

        cluster.Run(1_800_000);

        Assert.Equal(0, cluster.UnreachableVerdicts);
    }

    [Theory]
    [InlineData(nameof(Daemon.Stopped))]
    [InlineData(nameof(Daemon.Firewalled))]
    public void A_peer_that_answers_no_probes_is_followed_through_its_kubelet(string proxy)
    {
        var cluster = new SimulatedCluster(2, haveMet: false);
        cluster[0].Proxy = Enum.Parse<Daemon>(proxy);
        cluster.Run(5000);

        cluster[0].Side = 1;
        cluster.Run(1450);
        Assert.Equal(Verdict.Unreachable, cluster[1].VerdictOn(cluster[0]));

        cluster[0].Side = 0;
        cluster.Run(12_000);
        Assert.Equal(Verdict.Reachable, cluster[1].VerdictOn(cluster[0]));
    }

    [Fact]
    public void An_address_that_never_answered_is_not_judged()
    {
        var cluster = new SimulatedCluster(2);
        cluster[1].Detector.SetPeers([cluster[0].Peer with { Address = IPAddress.IPv6Loopback }]);
        cluster[0].PowerOff();

        cluster.Run(60_000);

        Assert.Equal(0, cluster.UnreachableVerdicts);
    }

    [Fact]
    public void Unfounded_hints_and_replies_change_no_verdict()
    {
        var cluster = new SimulatedCluster(3);
        cluster[0].PowerOff();
        for (var step = 0; step < 100; step++)
        {
            for (var nonce = 0ul; nonce < 100; nonce++)
            {
                Assert.Null(cluster[2].Detector.Receive(new(PacketKind.Reply, cluster[0].Peer.Id, nonce)));
                Assert.Null(cluster[2].Detector.Receive(new(PacketKind.Hint, cluster[1].Peer.Id, nonce)));
                Assert.Null(cluster[2].Detector.Receive(new(PacketKind.Probe, cluster[1].Peer.Id, nonce)));
            }

            cluster.Run(FailureDetector.StepInterval);
        }

        AssertEachSideKnowsTheOthers(cluster);
        Assert.Equal(cluster[1].Sent, cluster[2].Sent);
    }

    [Fact]
    public void The_hold_down_grows_while_a_node_flaps_and_is_forgotten_afterwards()
    {
        var cluster = new SimulatedCluster(2);

        Assert.Equal([1, 2, 4, 8, 16, 16], Enumerable.Range(0, 6).Select(_ => Flap()).ToList());
        cluster.Run(60_000);
        Assert.Equal(1, Flap());

        int Flap()
        {
            cluster[0].Side = 1;
            cluster.Run(2000);
            cluster[0].Side = 0;
            cluster.Run(500);
            var seconds = 0;
            for (; seconds < 60 && cluster[1].VerdictOn(cluster[0]) == Verdict.Recovering; seconds++)
            {
                cluster.Run(1000);
            }

            return seconds;
        }
    }

    [Fact]
    public void A_rebooted_node_is_avoided_until_its_endpoints_are_current()
    {
        var cluster = new SimulatedCluster(2);
        var node = cluster[0];
        node.PowerOff();
        cluster.Run(5000);

        node.Side = 0;
        cluster.Run(60_000);
        Assert.Equal(Verdict.Recovering, cluster[1].VerdictOn(node));
        Assert.Empty(cluster[1].Detector.View.Reported);

        (node.Proxy, node.Kubelet, node.Detector.AreOwnEndpointsCurrent) = (Daemon.Running, Daemon.Running, false);
        cluster.Run(60_000);
        Assert.Equal(Verdict.Recovering, cluster[1].VerdictOn(node));

        node.Detector.AreOwnEndpointsCurrent = true;
        cluster.Run(250);
        Assert.Equal(Verdict.Reachable, cluster[1].VerdictOn(node));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_node_is_isolated_when_it_has_lost_every_ready_peer(bool haveMet)
    {
        var cluster = new SimulatedCluster(3, haveMet: haveMet);
        cluster[0].Side = 1;
        cluster.Run(2000);

        Assert.Equal(
            [haveMet, false, false],
            cluster.Machines.Select(machine => machine.Detector.View.IsIsolated(_ => true))
        );
        Assert.False(cluster[0].Detector.View.IsIsolated(_ => false));

        cluster[1].Side = 1;
        cluster.Run(250);
        Assert.False(cluster[0].Detector.View.IsIsolated(_ => true));
    }

    private static double SentPerSecond(SimulatedCluster cluster)
    {
        cluster.Run(2000);
        return cluster.Machines.Average(machine => machine.Sent) / 2;
    }

    private static void AssertEachSideKnowsTheOthers(SimulatedCluster cluster)
    {
        foreach (
            var side in cluster
                .Machines.Where(machine => machine.Proxy == Daemon.Running)
                .GroupBy(machine => machine.Side)
        )
        {
            var lost = cluster.Machines.Except(side).Select(machine => machine.Peer).ToDictionary(peer => peer.Id);
            var wrong = side.SelectMany(machine => machine.Detector.View.Peers)
                .Count(status =>
                    status.Verdict != (lost.ContainsKey(status.Peer.Id) ? Verdict.Unreachable : Verdict.Reachable)
                );
            Assert.Equal(0, wrong);
            if (side.Count() > lost.Count)
            {
                var reports = side.SelectMany(machine => machine.Detector.View.Reported).ToLookup(name => name);
                var expected = Math.Min(FailureDetector.Successors, side.Count());
                Assert.All(lost.Values, peer => Assert.Equal(expected, reports[peer.Name].Count()));
            }
        }
    }
}
