using System.Net;
using Trireme.Api.Pods;
using Trireme.Component.Reachability;
using Trireme.Proxy.Detection;
using Trireme.Proxy.Tests.Services;

namespace Trireme.Proxy.Tests.Detection;

public sealed class EndpointAvoidanceTests
{
    [Fact]
    public async Task Pods_are_avoided_and_that_is_recorded_until_the_switch_is_off()
    {
        await using var cluster = new RunningInformers();
        var avoidance = new EndpointAvoidance("n1", cluster.Switches, cluster.Slices.Informer.Indexer, cluster);
        var pod = IPAddress.Parse("10.201.2.5");
        var peer = new Peer(
            "n2",
            IPAddress.Parse("10.99.1.2"),
            [IPNetwork.Parse("10.99.1.2/32"), IPNetwork.Parse("10.201.2.0/24")]
        );
        var view = new DetectorView([new(peer, Verdict.Unreachable, true, true)], ["n2"]);
        avoidance.Record(view, peer, null);
        Assert.Empty(cluster.Events);

        await cluster.SeedAsync(ServiceMapTests.Slice(ServiceMapTests.Pod(pod.ToString())));
        avoidance.Record(view, peer, null);
        Assert.Equal(Verdict.Unreachable, avoidance.VerdictsOf(view).Of(pod));
        Assert.StartsWith("Node n2 EndpointsAvoided", Assert.Single(cluster.Events), StringComparison.Ordinal);

        await cluster.TurnOffAsync(FailoverSwitch.EndpointAvoidance);
        avoidance.Record(view, peer, null);
        Assert.Equal("10.99.1.2/32=Unreachable", avoidance.VerdictsOf(view).ToString());
        Assert.Single(cluster.Events);
    }
}
