using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Component.Reachability;
using Trireme.Proxy.Detection;
using Trireme.Proxy.Health;
using Trireme.Proxy.Tests.Detection;
using Machine = Trireme.Proxy.Tests.Detection.SimulatedCluster.Machine;

namespace Trireme.Proxy.Tests.Health;

[Collection<Simulations>]
public sealed class NetworkDiagnosisTests
{
    [Theory]
    [InlineData(2, NetworkDiagnosis.ForwardingBlocked, 1650)]
    [InlineData(30, NetworkDiagnosis.ForwardingBlocked, 3000)]
    [InlineData(3, NetworkDiagnosis.LargePacketsDropped, 3500)]
    [InlineData(30, NetworkDiagnosis.LargePacketsDropped, 5000)]
    public void Everyone_avoids_an_ill_node_and_only_that_node_takes_the_blame(int size, string reason, int deadline)
    {
        var cluster = Start(size);

        cluster[0].Forwards = reason != NetworkDiagnosis.ForwardingBlocked;
        cluster[0].Loses = (_, packet) => cluster[0].Forwards && packet.Length > 1400;
        cluster.Run(deadline);

        Assert.Equal(reason, Problem(cluster[0])?.Reason);
        foreach (var peer in cluster.Machines[1..])
        {
            Assert.Equal(Verdict.Unreachable, peer.Detector.View.Addresses.Of(cluster[0].Gateway));
            AssertNames(peer, cluster[0], cluster[0].Forwards ? "large packets" : "the peer does not forward");
            Assert.Null(NetworkDiagnosis.OfLinks(peer.Detector.View, name => name == cluster[0].Peer.Name));
        }

        (cluster[0].Forwards, cluster[0].Loses) = (true, (_, _) => false);
        cluster.Run(6000);
        Assert.All(cluster.Machines, machine => Assert.Null(Problem(machine)));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void A_link_that_is_narrow_in_one_direction_is_the_fault_of_neither_end(int size)
    {
        var cluster = Start(size);

        cluster[0].Loses = (to, packet) => to == cluster[1] && packet.Length > 1400;
        cluster.Run(3500);

        AssertNames(cluster[0], cluster[1], "large packets");
        AssertNames(cluster[1], cluster[0], "large packets");
    }

    [Fact]
    public void A_firewall_from_before_the_start_is_found()
    {
        var cluster = Start(3, fresh => fresh[0].Forwards = false);

        Assert.Equal(NetworkDiagnosis.ForwardingBlocked, Problem(cluster[0])?.Reason);
        Assert.Equal(Verdict.Recovering, cluster[0].Detector.View.Addresses.Of(cluster[1].Gateway));
    }

    [Fact]
    public void A_path_that_never_worked_is_reported_but_stays_in_use_across_restarts()
    {
        var cluster = Start(2, fresh => fresh[0].Blocked.Add(fresh[0].Gateway));
        Assert.Null(Problem(cluster[0]));

        cluster.Run(30_000);
        AssertNames(cluster[0], cluster[1], "firewalls pass the pod CIDR");

        cluster[0].RestartProxy();
        cluster.Run(5000);
        Assert.Equal(0, cluster.PathVerdicts);
    }

    [Fact]
    public void Heavy_loss_is_reported_until_it_ends()
    {
        var cluster = Start(2);

        cluster.Loss = 0.3;
        cluster.Run(30_000);
        AssertNames(cluster[0], cluster[1], "many packets");

        cluster.Loss = 0;
        cluster.Run(30_000);
        Assert.Null(Problem(cluster[0]));
    }

    [Theory]
    [InlineData(50)]
    [InlineData(200)]
    public void A_path_that_becomes_slow_is_reported_and_stays_in_use(int delay)
    {
        var cluster = Start(2);
        cluster.Run(30_000);

        cluster.Delay = delay;
        cluster.Run(40_000);
        AssertNames(cluster[0], cluster[1], "round trips");
        Assert.Equal(0, cluster.PathVerdicts);

        cluster.Delay = 0;
        cluster.Run(30_000);
        Assert.Null(Problem(cluster[0]));
    }

    [Fact]
    public void A_path_that_was_always_slow_is_normal()
    {
        var cluster = Start(2, fresh => fresh.Delay = 50);

        cluster.Run(60_000);

        Assert.Null(Problem(cluster[0]));
    }

    [Fact]
    public void A_flapping_link_is_reported_until_it_has_been_stable_for_a_minute()
    {
        var cluster = Start(2);
        for (var i = 0; i < 8; i++)
        {
            cluster[0].CutFrom = i % 2 == 0 ? cluster[1] : null;
            cluster.Run(3000);
        }

        AssertNames(cluster[0], cluster[1], "keeps failing");
        cluster.Run(60_000);
        Assert.Null(Problem(cluster[0]));
    }

    [Fact]
    public void Light_loss_and_proxies_that_freeze_or_change_version_cause_no_finding()
    {
        var cluster = Start(3);
        cluster.Loss = 0.01;
        for (var i = 0; i < 60; i++)
        {
            cluster[0].Proxy = i % 2 == 0 ? Daemon.Stopped : Daemon.Frozen;
            cluster.Run(i * 50);
            (cluster[0].Proxy, cluster[0].PodMtu) = (Daemon.Running, i % 3 == 0 ? 0 : 1450);
            cluster.Run(5000);
            Assert.All(cluster.Machines, machine => Assert.Null(Problem(machine)));
        }

        Assert.Equal(0, cluster.PathVerdicts);
    }

    [Fact]
    public void Probe_pods_add_no_packets()
    {
        var without = Start(6, fresh => fresh.Machines.ForEach(machine => machine.PodMtu = 0));

        Assert.Equal(SentAtRest(without), SentAtRest(Start(6)));

        static int SentAtRest(SimulatedCluster cluster)
        {
            cluster[0].Sent = 0;
            cluster.Run(6000);
            return cluster[0].Sent;
        }
    }

    [Fact]
    public void Both_ends_of_a_cut_link_use_one_live_relay_and_a_dead_node_gets_none()
    {
        var cluster = Start(5);

        cluster[0].CutFrom = cluster[1];
        cluster.Run(2000);
        var first = Assert.Single(Relays(cluster[0]));
        Assert.Equal([first], Relays(cluster[1]));
        AssertNames(cluster[0], cluster[1], "link is broken");

        cluster.Machines.Single(machine => machine.Peer.Name == first).PowerOff();
        cluster.Run(2000);
        Assert.NotEqual(first, Assert.Single(Relays(cluster[0])));

        cluster[0].CutFrom = null;
        cluster.Run(2000);
        Assert.Empty(cluster.Machines.SelectMany(Relays));

        static IEnumerable<string> Relays(Machine machine) =>
            machine.Detector.View.Peers.Select(status => status.Relay?.Name).OfType<string>();
    }

    [Fact]
    public void An_older_probe_gets_a_reply_of_its_own_size()
    {
        var node = Start(2)[0];
        var probe = new ProbePacket(PacketKind.Probe, node.Peer.Id, 7).ToBytes()[..21];

        Assert.Equal(21, node.Detector.Receive(ProbePacket.Parse(probe)!.Value)?.ToBytes().Length);
    }

    [Fact]
    public void A_finding_is_published_only_after_it_has_lasted()
    {
        var time = new FakeTimeProvider();
        var delay = new ProblemDelay(time);
        var problem = new NodeProblem(NodeProblems.Network, NetworkDiagnosis.ForwardingBlocked, "");
        foreach (var finding in (NodeProblem?[])[null, problem, null, problem, problem])
        {
            Assert.False(delay.HasLasted(finding));
            time.Advance(TimeSpan.FromSeconds(2));
        }

        Assert.True(delay.HasLasted(problem));
    }

    private static SimulatedCluster Start(int size, Action<SimulatedCluster>? prepare = null)
    {
        var cluster = new SimulatedCluster(size, haveMet: false, hasPaths: true);
        cluster.Machines.ForEach(machine => machine.PodMtu = 1500);
        prepare?.Invoke(cluster);
        cluster.Run(8000);
        return cluster;
    }

    private static NodeProblem? Problem(Machine machine) =>
        NetworkDiagnosis.OfThisNode(machine.Detector.View, _ => true)
        ?? NetworkDiagnosis.OfLinks(machine.Detector.View, _ => false);

    private static void AssertNames(Machine reporter, Machine peer, string cause)
    {
        Assert.Equal(NodeProblems.DependencyFailing, Problem(reporter)?.Reason);
        Assert.Matches($"^Path to {peer.Peer.Name}: .*{cause}", Problem(reporter)!.Message);
    }
}
