using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using static Trireme.Scheduler.Tests.Objects;

namespace Trireme.Scheduler.Tests.Plugins;

public sealed class PreemptionTests
{
    [Fact]
    public void A_bug_while_room_is_made_does_not_lose_the_pod()
    {
        using var simulation = new Simulation().Add(Node("n", cpu: "1")).Add(Pod("low", cpu: "1", labels: ("app", "x"))).Run();
        simulation.Lister.BudgetFailure = new InvalidOperationException("a bug");
        simulation.Add(Pod("high", cpu: "1", priority: 10)).Run();
        Assert.Equal("a bug", simulation.WhyPending("high"));
        Assert.Equal((0, 1, 0, 0), simulation.Queue.Counts);

        simulation.Lister.BudgetFailure = null;
        simulation.Time.Advance(TimeSpan.FromSeconds(1));
        simulation.Run();
        simulation.Time.Advance(TimeSpan.FromSeconds(10));
        simulation.Run();
        Assert.Equal("n", simulation.Bound["high"]);
    }

    [Fact]
    public void The_least_important_pods_that_suffice_make_room()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"), Node("b", cpu: "4"));
        simulation.Add(
            Pod("a-high", "2", priority: 50, node: "a"), Pod("a-low", "2", priority: 1, node: "a"),
            Pod("b-high", "2", priority: 50, node: "b"), Pod("b-mid", "2", priority: 20, node: "b"));
        simulation.Add(Pod("urgent", "2", priority: 100)).Run(early: false);

        Assert.Equal(["a-low"], simulation.Preempted);
        Assert.Contains(simulation.Events, e => e is { Pod: "a-low", Reason: "Preempted", Message: "Preempted by pod uid-urgent on node a" });
        Assert.Equal("a", simulation.Pod("urgent").Status!.NominatedNodeName);

        // The victim is gone; after the back-off the pod takes the room that was made for it.
        simulation.Time.Advance(TimeSpan.FromSeconds(1));
        simulation.Run();
        Assert.Equal("a", simulation.Bound["urgent"]);
    }

    [Fact]
    public void A_pod_that_loses_its_room_to_a_more_important_one_loses_its_nomination()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"));
        simulation.Eviction = _ => Task.CompletedTask;
        simulation.Add(Pod("slow", "4", node: "a"), Pod("urgent", "4", priority: 100)).Run(early: false);
        Assert.Equal("a", simulation.Pod("urgent").Status!.NominatedNodeName);

        simulation.Add(Pod("critical", "4", priority: 200)).Run(early: false);

        Assert.Equal("a", simulation.Pod("critical").Status!.NominatedNodeName);
        Assert.Empty(simulation.Pod("urgent").Status!.NominatedNodeName ?? "");
    }

    [Fact]
    public void The_room_is_kept_from_less_important_pods()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"));
        simulation.Add(Pod("low", "4", node: "a"), Pod("urgent", "4", priority: 100)).Run(early: false);
        simulation.Add(Pod("late", "1")).Run(early: false);

        Assert.Empty(simulation.Bound);
        simulation.Time.Advance(TimeSpan.FromSeconds(10));
        simulation.Run();
        Assert.Equal("a", simulation.Bound["urgent"]);
        Assert.DoesNotContain("late", simulation.Bound.Keys);
    }

    [Fact]
    public void A_pod_whose_eviction_takes_longer_than_its_backoff_evicts_no_others()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"), Node("b", cpu: "4"));
        var answer = new TaskCompletionSource();
        simulation.Eviction = _ => answer.Task;
        simulation.Add(Pod("low-a", "3", node: "a"), Pod("low-b", "3", node: "b"), Pod("small", "1", priority: 200, node: "b"), Pod("urgent", "3", priority: 100)).Run();

        simulation.Delete("small");
        simulation.Time.Advance(TimeSpan.FromSeconds(10));

        Assert.Single(simulation.Run().Preempted);
    }

    [Fact]
    public void The_room_that_was_kept_for_a_pod_that_is_deleted_goes_to_those_who_wait()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"));
        simulation.Eviction = _ => Task.CompletedTask;
        simulation.Add(Pod("slow", "2", node: "a"), Pod("urgent", "4", priority: 100)).Run().Add(Pod("late", "1")).Run();
        Assert.DoesNotContain("late", simulation.Bound.Keys);

        simulation.Delete("urgent");

        Assert.Equal("a", simulation.Run().Bound["late"]);
    }

    [Fact]
    public void No_room_is_kept_for_a_pod_whose_victim_cannot_be_evicted()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"));
        simulation.Eviction = _ => Task.FromException(new InvalidOperationException("a webhook said no"));
        simulation.Add(Pod("guarded", "2", node: "a"), Pod("urgent", "4", priority: 100)).Run();

        Assert.Empty(simulation.Pod("urgent").Status!.NominatedNodeName!);
        Assert.Equal("a", simulation.Add(Pod("late", "1")).Run().Bound["late"]);
    }

    [Fact]
    public void Equals_are_not_preempted()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"));
        simulation.Add(Pod("other", "4", priority: 100, node: "a"), Pod("p", "4", priority: 100)).Run();

        Assert.Empty(simulation.Preempted);
        Assert.Equal(
            "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.",
            simulation.WhyPending("p"));
    }

    [Fact]
    public void A_pod_that_must_not_preempt_does_not()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"));
        simulation.Add(Pod("low", "4", node: "a"), Pod("p", "4", priority: 100).With(s => s.PreemptionPolicy = "Never")).Run();

        Assert.Empty(simulation.Preempted);
        Assert.EndsWith("preemption: not eligible due to preemptionPolicy=Never.", simulation.WhyPending("p"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("1", "a")]
    [InlineData("4", null)]
    public void A_surge_pod_keeps_to_its_targets_and_preempts_nothing(string cpu, string? node)
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"), Node("b", cpu: "4"));
        var surge = Pod("p", cpu, priority: 100);
        surge.Metadata.Annotations = new() { [Trireme.Api.Pods.SurgePod.TargetsAnnotation] = "a,gone" };
        simulation.Add(Pod("low", "3", node: "a"), surge).Run();

        Assert.Empty(simulation.Preempted);
        Assert.Equal(node, simulation.Bound.GetValueOrDefault("p"));
    }

    [Fact]
    public void A_node_whose_victims_have_a_budget_left_is_preferred()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"), Node("b", cpu: "4"));
        simulation.Lister.Budgets.Add(new PodDisruptionBudget
        {
            Spec = new PodDisruptionBudgetSpec { Selector = Selector("app", "guarded") },
            Status = new PodDisruptionBudgetStatus { DisruptionsAllowed = 0 },
        });
        simulation.Add(
            Pod("guarded", "4", priority: 1, node: "a", labels: ("app", "guarded")),
            Pod("free", "4", priority: 10, node: "b", labels: ("app", "free")),
            Pod("urgent", "4", priority: 100)).Run();

        Assert.Equal(["free"], simulation.Preempted);
    }

    [Fact]
    public void A_victim_is_spared_when_the_pod_fits_beside_it()
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"));
        simulation.Add(
            Pod("small", "1", priority: 1, node: "a"), Pod("large", "3", priority: 1, node: "a"), Pod("urgent", "3", priority: 100)).Run();

        Assert.Equal(["large"], simulation.Preempted);
    }

    [Fact]
    public void Anti_affinity_is_resolved_by_evicting_who_stands_against_it()
    {
        using var simulation = new Simulation().Add(Node("a"));
        simulation.Add(Pod("foe", node: "a", labels: ("app", "x")), Pod("bystander", node: "a"));
        simulation.Add(Pod("urgent", priority: 100).WithAntiAffinity(Hostname, Selector("app", "x"))).Run();

        Assert.Equal(["foe"], simulation.Preempted);
    }

    [Theory]
    [InlineData("PreemptionByScheduler", true)]
    [InlineData("EvictionByEvictionAPI", false)]
    public void While_a_victim_is_still_ending_no_further_one_is_chosen(string whyItEnds, bool waits)
    {
        using var simulation = new Simulation().Add(Node("a", cpu: "4"));
        var ending = Pod("ending", "2", node: "a");
        ending.Metadata.DeletionTimestamp = DateTimeOffset.UnixEpoch;
        ending.Status!.Conditions = [new() { Type = "DisruptionTarget", Status = "True", Reason = whyItEnds }];
        var urgent = Pod("urgent", "4", priority: 100);
        urgent.Status = new PodStatus { NominatedNodeName = "a" };
        simulation.Add(ending, Pod("other", "2", node: "a"), urgent).Run(early: false);

        Assert.Equal(waits, simulation.Preempted.Count == 0);
        Assert.Equal(waits, simulation.WhyPending("urgent")!.EndsWith("preemption: not eligible due to a terminating pod on the nominated node.", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void The_search_goes_beyond_its_sample_for_a_node_that_costs_no_budget(int seed)
    {
        using var simulation = new Simulation(seed);
        simulation.Lister.Budgets.Add(new PodDisruptionBudget { Spec = new PodDisruptionBudgetSpec { Selector = Selector("app", "guarded") } });
        for (var i = 0; i < 500; i++)
        {
            simulation.Add(Node($"n{i}")).Add(Pod($"p{i}", "4", node: $"n{i}", labels: ("app", i == 0 ? "free" : "guarded")));
        }

        simulation.Add(Pod("urgent", "4", priority: 100)).Run();
        Assert.Equal(["p0"], simulation.Preempted);
    }
}
