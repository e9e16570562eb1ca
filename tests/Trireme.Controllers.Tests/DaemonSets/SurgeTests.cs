using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.DaemonSets;
using Trireme.Controllers.Revisions;

namespace Trireme.Controllers.Tests.DaemonSets;

public sealed class SurgeTests
{
    private readonly Node _node = new()
    {
        Metadata = new() { Name = "a" },
        Spec = new(),
    };

    [Fact]
    public void A_node_is_updated_only_once_its_old_pod_is_gone()
    {
        Assert.Equal(0, Plan(ReadyPod("old"), ReadyPod("new")).Measure().UpdatedNumberScheduled);
        Assert.Equal(1, Plan(ReadyPod("new")).Measure().UpdatedNumberScheduled);
    }

    [Fact]
    public void A_terminating_pod_does_not_delay_its_replacement()
    {
        var pod = ReadyPod("old");
        pod.Metadata.DeletionTimestamp = DateTimeOffset.UnixEpoch;
        Assert.Equal(["a"], Plan(pod).Create);
    }

    [Fact]
    public void No_pod_surges_onto_a_node_that_takes_no_new_pods()
    {
        Assert.Equal(["a"], Plan(ReadyPod("old")).Create);
        _node.Spec!.Taints = [new() { Key = "k", Effect = "NoSchedule" }];
        Assert.Empty(Plan(ReadyPod("old")).Create);
        Assert.Single(Plan(ReadyPod("old")).Delete);
    }

    private static Pod ReadyPod(string revision) =>
        new()
        {
            Metadata = new()
            {
                Name = revision,
                Labels = new() { [RevisionHistory.PodLabel] = revision },
            },
            Spec = new() { NodeName = "a" },
            Status = new() { Phase = "Running", Conditions = [new() { Type = "Ready", Status = "True" }] },
        };

    private DaemonPlan Plan(params Pod[] pods)
    {
        var set = new DaemonSet
        {
            Spec = new()
            {
                Template = new() { Spec = new() },
                UpdateStrategy = new()
                {
                    RollingUpdate = new() { MaxSurge = 1, MaxUnavailable = 0 },
                },
            },
        };
        var plan = new DaemonPlan(set, "new", [_node], pods, _ => TimeSpan.Zero, DateTimeOffset.UnixEpoch);
        plan.Decide();
        return plan;
    }
}
