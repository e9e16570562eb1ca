using Trireme.TestKit;
using static Trireme.Scheduler.Tests.Objects;

namespace Trireme.Scheduler.Tests.Queue;

/// <summary>Who is taken out of the back-off queue when no pod is active. No back-off ends here unless the test says so.</summary>
public sealed class EarlyPopTests : IDisposable
{
    private readonly Simulation _simulation = new();

    public void Dispose() => _simulation.Dispose();

    [Fact]
    public void A_pod_that_has_preempted_is_bound_when_its_last_victim_is_gone_and_evicts_no_others_meanwhile()
    {
        _simulation.Eviction = _ => Task.CompletedTask;
        _simulation.Add(Node("n", cpu: "2")).Add(Pod("a", cpu: "1", node: "n"), Pod("b", cpu: "1", node: "n"), Pod("p", cpu: "2", priority: 10)).Run();

        _simulation.Delete("a");
        Assert.Null(_simulation.Queue.TryPop());

        _simulation.Delete("b");
        Assert.Equal("n", _simulation.Run().Bound["p"]);
        Assert.Equal(["a", "b"], _simulation.Preempted.Order());
    }

    [Fact]
    public void Active_pods_come_first_and_then_the_most_important_of_those_that_back_off()
    {
        _simulation.Add(Pod("low")).Run().Add(Pod("high", priority: 10)).Run();
        _simulation.Add(Node("n")).Add(Pod("new"));

        Assert.Equal(["new", "high", "low", null], Enumerable.Range(0, 4).Select(_ => _simulation.Queue.TryPop()?.Pod.Name));
    }

    [Fact]
    public void A_pod_that_fits_nowhere_is_tried_once_for_each_event()
    {
        _simulation.Add(Node("n", cpu: "2")).Add(Pod("a", cpu: "1", node: "n"), Pod("b", cpu: "1", node: "n"), Pod("p", cpu: "2")).Run();
        Assert.Single(_simulation.Events);

        _simulation.Delete("a");
        Assert.Equal(2, _simulation.Run().Events.Count);
        Assert.Equal((0, 0, 1, 0), _simulation.Queue.Counts);
    }

    [Fact]
    public void A_pod_whose_binding_has_failed_waits_out_its_backoff_although_it_was_taken_early_before()
    {
        _simulation.BindFailure = _ => new InvalidOperationException("the API said no");
        _simulation.Add(Pod("p")).Run().Add(Node("n"));

        Assert.True(ScheduleNextAsync().IsCompletedSuccessfully);
        Assert.Null(_simulation.Queue.TryPop());
        Assert.Equal((0, 1, 0, 0), _simulation.Queue.Counts);
    }

    [Fact]
    public void A_pod_whose_eviction_has_failed_waits_out_its_backoff()
    {
        _simulation.Eviction = _ => Task.FromException(new InvalidOperationException("the API said no"));
        _simulation.Add(Node("n", cpu: "1")).Add(Pod("a", cpu: "1", node: "n"), Pod("p", cpu: "1", priority: 10));

        Assert.True(ScheduleNextAsync().IsCompletedSuccessfully);
        Assert.Null(_simulation.Queue.TryPop());
        Assert.Equal((0, 1, 0, 0), _simulation.Queue.Counts);
    }

    [Fact]
    public async Task A_scheduler_that_waits_gets_the_pod_when_its_refusal_is_written_and_not_before()
    {
        var written = new TaskCompletionSource();
        _simulation.StatusWritten = written.Task;
        _simulation.Add(Pod("p")).Run().Add(Node("n"));
        using var deadline = Eventually.Deadline();
        var popped = _simulation.Queue.PopAsync(deadline.Token).AsTask();
        Assert.False(popped.IsCompleted);

        written.SetResult();
        Assert.Equal("p", (await popped).Pod.Name);
    }

    private Task ScheduleNextAsync() => _simulation.ScheduleOne.ScheduleAsync(_simulation.Queue.TryPop()!, CancellationToken.None);
}
