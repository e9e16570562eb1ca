using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Supervision;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class PauseRelayTests
{
    [Fact]
    public async Task A_worker_follows_the_pause_and_keeps_it_while_etcd_is_unreadable()
    {
        await using var api = new TestApi();
        using var temporary = new TempDirectory();
        using var stop = new CancellationTokenSource();
        var time = new FakeTimeProvider();
        var worker = new MachineDirectory(temporary.Path);
        AutomationStatus? state = new(new("maintenance", time.GetUtcNow()), null, [], []);
        var stored = state.Paused;
        var reads = 0;
        var running = Task.WhenAll(
            new PauseRelay(api, time, NullLogger.Instance).PublishAsync(
                Read,
                _ => Task.FromResult(stored),
                new(time),
                stop.Token
            ),
            new PauseRelay(api, time, NullLogger.Instance).FollowAsync(worker, new(time), stop.Token)
        );

        await AwaitAsync(() => PauseMarker.IsSet(worker), "the worker is paused");
        (state, reads) = (null, 0);
        await AwaitAsync(() => reads > 10, "several rounds have passed");
        Assert.DoesNotContain(api.Requests, request => request.Verb == "delete");

        // A server that lags neither deletes the pause nor publishes its own view.
        stored = stored! with { Shutdown = new("order-1", default, 60, 60, []) };
        state = new(null, null, [], []);
        await AwaitAsync(() => PauseMarker.ShutdownIn(worker)?.Id == "order-1", "the worker has the order");
        Assert.DoesNotContain(api.Requests, request => request.Verb == "delete");

        stored = null;
        await AwaitAsync(() => !PauseMarker.IsSet(worker), "the worker has resumed");
        await stop.CancelAsync();
        await running;

        AutomationStatus? Read()
        {
            reads++;
            return state;
        }

        Task AwaitAsync(Func<bool> holds, string what) =>
            Eventually.HoldsAsync(
                () =>
                {
                    time.Advance(TimeSpan.FromSeconds(1));
                    return holds();
                },
                what
            );
    }
}
