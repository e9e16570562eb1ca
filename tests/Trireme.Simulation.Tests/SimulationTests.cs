namespace Trireme.Simulation.Tests;

public class SimulationTests(Simulations simulations) : IClassFixture<Simulations>
{
    public static TheoryData<string> Scenarios() => ["election", "caches", "workloads", "membership", "disruptions", "fencing"];

    /// <summary>To see one that fails: <c>eng/simulate SCENARIO SEED --story</c>.</summary>
    [Theory]
    [MemberData(nameof(Scenarios))]
    public void No_invariant_is_broken(string scenario)
    {
        var runs = simulations.Plain.Where(run => run.Scenario == scenario).ToList();

        Assert.NotEmpty(runs);
        Assert.All(runs, run => Assert.StartsWith("ok", run.Outcome, StringComparison.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void A_seed_is_the_same_run_after_other_seeds(string scenario)
    {
        var runs = Of(simulations.Plain, scenario, "1");

        Assert.Equal([runs[0], runs[0]], runs);
    }

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void A_seed_is_the_same_run_in_another_process(string scenario) => Assert.Equal(Of(simulations.Plain, scenario, "2")[0], Of(simulations.Other, scenario, "2")[0]);

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void Another_seed_is_another_run(string scenario) => Assert.NotEqual(Of(simulations.Plain, scenario, "1")[0].Hash, Of(simulations.Plain, scenario, "2")[0].Hash);

    [Theory]
    [InlineData("election+Unfenced", "is a write of the term")]
    [InlineData("caches+LostUpdate", "is lost at revision")]
    [InlineData("caches+WatchGap", "has a gap or is wrong|a confirmed read|informer-. has|watcher-. is still at")]
    [InlineData("workloads+TwoSchedulers", "overcommits")]
    [InlineData("disruptions+NoLock", "overlaps|costs the quorum")]
    [InlineData("disruptions+HiddenLag", "overlaps|costs the quorum")]
    [InlineData("fencing+ForgottenPromise", "runs a pod that was taken over")]
    [InlineData("fencing+NoWatchdog", "runs a pod that was taken over")]
    [InlineData("fencing+CheckpointStart", "runs a pod that was taken over")]
    [InlineData("fencing+FastClock", "runs a pod that was taken over")]
    public void A_planted_bug_is_found(string scenario, string violation) => Assert.Matches($"^FAILED .*({violation})", simulations.Other.Last(run => run.Scenario == scenario).Outcome);

    private static List<Run> Of(IEnumerable<Run> runs, string scenario, string seed) => [.. runs.Where(run => run.Scenario == scenario && run.Seed == seed)];
}
