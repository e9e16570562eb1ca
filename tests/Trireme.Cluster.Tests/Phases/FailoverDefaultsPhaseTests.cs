using Trireme.Api;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Cluster.Phases;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Phases;

public sealed class FailoverDefaultsPhaseTests
{
    [Fact]
    public async Task A_new_cluster_gets_all_switches_and_a_repeated_init_keeps_a_choice()
    {
        await using var api = new TestApi();
        Assert.Equal(new FailoverSwitches(true, true), await InitAsync(api));

        var holder = api.Peek<Namespace>(null, FailoverSwitches.NamespaceName)!;
        Assert.All(FailoverSwitch.All, setting => Assert.True(setting.IsOn(holder.Metadata)));
        holder.Metadata.Annotations![FailoverSwitch.Rebalancing.Annotation] = "false";
        api.Seed(holder);
        Assert.Equal(new FailoverSwitches(true, false), await InitAsync(api));
    }

    [Fact]
    public async Task A_cluster_that_has_run_keeps_its_timing()
    {
        await using var api = new TestApi();
        api.Seed(new Node { Metadata = new() { Name = "server-1" } });
        Assert.Equal(new FailoverSwitches(false, false), await InitAsync(api));

        api.Remove<Node>(null, "server-1");
        api.Seed(
            new Lease
            {
                Metadata = new() { Namespace = "kube-system", Name = "kube-controller-manager" },
            }
        );
        Assert.Equal(new FailoverSwitches(false, false), await InitAsync(api));
    }

    [Fact]
    public void The_switches_are_stored_before_anything_makes_the_cluster_look_old()
    {
        foreach (var workflow in new[] { Workflows.Init, Workflows.InitExternal })
        {
            var earlier = workflow.TakeWhile(stage => stage.All(phase => phase.Name != "start-components"));
            Assert.Contains(earlier.SelectMany(stage => stage), phase => phase.Name == "failover-defaults");
        }
    }

    private static async Task<FailoverSwitches> InitAsync(TestApi api)
    {
        await FailoverDefaultsPhase.ApplyAsync(api.Confirmed(), TestContext.Current.CancellationToken);
        return FailoverSwitches.Of(api.Peek<Namespace>(null, FailoverSwitches.NamespaceName)!.Metadata);
    }
}
