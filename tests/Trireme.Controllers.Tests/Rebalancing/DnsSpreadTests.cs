using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.Rebalancing;

namespace Trireme.Controllers.Tests.Rebalancing;

public sealed class DnsSpreadTests
{
    [Theory]
    [InlineData("coredns", "a a b", false, true)]
    [InlineData("coredns", "a a b", true, false)]
    [InlineData("coredns", "a b b", false, false)] // it would be no better
    [InlineData("coredns", "a a b!", false, false)] // it could not run there
    [InlineData("other", "a a b", false, false)]
    public async Task Cluster_dns_leaves_a_crowded_zone_although_rebalancing_is_off(
        string name,
        string zones,
        bool isPaused,
        bool moves
    )
    {
        await using var bench = new RebalancingBench { IsPaused = isPaused };
        bench.Annotate(FailoverSwitches.NamespaceName, FailoverSwitch.Rebalancing.Annotation, "false");
        foreach (var (index, zone) in zones.Split(' ').Index())
        {
            var node = Objects.Node($"n{index + 1}");
            node.Metadata.Labels = new() { [WellKnownLabels.Zone] = zone[..1] };
            node.Spec = new() { Taints = zone.EndsWith('!') ? [new() { Key = "gpu", Effect = "NoSchedule" }] : null };
            bench.Api.Seed(node);
        }

        bench.AddDeployment(name, deployment =>
        {
            deployment.Metadata.Namespace = "kube-system";
            deployment.Spec!.Strategy = new()
            {
                Type = "RollingUpdate",
                RollingUpdate = new() { MaxSurge = name == "coredns" ? 0 : 1, MaxUnavailable = 1 },
            };
        });
        var second = bench.Api.Peek<Pod>("kube-system", $"{name}-1")!;
        second.Spec!.NodeName = "n2";
        bench.Api.Seed(second);

        await bench.SettleAsync();

        Assert.Equal(moves ? "- n1 n2" : "n1 n2", bench.Placement);
        if (moves)
        {
            bench.RunSurge("n3");
            await bench.StepAsync(4);
            await bench.StepAsync();
            Assert.Matches("^n[12] n3$", bench.Placement);
        }
    }

    [Theory]
    [InlineData("*", true, true)]
    [InlineData("*,-rebalancing", true, false)]
    [InlineData("*,-cluster-dns-spread", false, true)]
    public async Task Each_name_in_the_controllers_flag_keeps_its_meaning(string flag, bool movesDns, bool movesOthers)
    {
        string[] names = ["rebalancing", "cluster-dns-spread"];
        string[] chosen = [.. names.Where(name => ControllerTable.IsEnabled(flag.Split(','), $"{name}-controller"))];
        await using var harness = new ControllerHarness(new ControllerManagerOptions { Controllers = chosen });

        var controller = Assert.IsType<RebalancingController>(Assert.Single(ControllerTable.Create(harness.Context)));

        Assert.Equal((movesDns, movesOthers), (controller.MovesClusterDns, controller.MovesOtherWorkloads));
    }
}
