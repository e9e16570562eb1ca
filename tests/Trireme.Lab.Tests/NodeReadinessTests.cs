using Microsoft.Extensions.Time.Testing;
using Trireme.Lab.Readiness;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Lab.Tests;

public sealed class NodeReadinessTests
{
    [Fact]
    public async Task Nodes_get_three_minutes_after_the_last_join_however_long_that_took()
    {
        var time = new FakeTimeProvider();
        await using var api = new TestApi();
        var lab = new LabPlan("slow", Servers: 1, Workers: 0, Zones: 1, Egress: false, Simulated: false).Lay(1);
        var joins = new TaskCompletionSource();
        var readiness = new NodeReadiness(api, lab, [], time, time.GetTimestamp(), _ => { }) { Joining = joins.Task };

        var waiting = readiness.WaitAsync(TestContext.Current.CancellationToken);
        await PassUntilAsync(() => api.Requests.Count > 10);
        Assert.False(waiting.IsCompleted);

        joins.SetResult();
        await PassUntilAsync(() => false);
        var error = await Assert.ThrowsAsync<LabException>(() => waiting);
        Assert.Contains("server-1 has not registered", error.Message);

        Task PassUntilAsync(Func<bool> holds) =>
            Eventually.HoldsAsync(
                () =>
                {
                    time.Advance(TimeSpan.FromMinutes(1));
                    return holds() || waiting.IsCompleted;
                },
                "the lab asks for its nodes"
            );
    }
}
