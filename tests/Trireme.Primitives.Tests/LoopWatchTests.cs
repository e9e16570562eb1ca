using Microsoft.Extensions.Time.Testing;

namespace Trireme.Primitives.Tests;

public sealed class LoopWatchTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();
    private readonly LoopWatch _watch = new();

    public void Dispose() => File.Delete(_path);

    [Theory]
    [InlineData("/src/StuckWorker.cs", true)]
    [InlineData(LoopWatch.Unbounded, false)]
    public async Task A_worker_that_keeps_one_key_is_named_until_it_goes_on(string loop, bool isWatched)
    {
        using var queue = new WorkQueue<int>(TimeProvider.System);
        var work = new TaskCompletionSource();
        queue.Add(1);
        queue.ShutDown();
        var worker = queue.WorkAsync((_, _) => work.Task, TestContext.Current.CancellationToken, loop);

        Assert.DoesNotContain("StuckWorker", Check(times: 10));
        Assert.Equal(isWatched, Check(times: 1).Contains("StuckWorker"));
        Assert.DoesNotContain("", Check(times: 1));
        Assert.Null(LoopWatch.Read(_path, Environment.ProcessId + 1));

        work.SetResult();
        await worker;
        Assert.DoesNotContain("StuckWorker", Check(times: 1));
    }

    [Fact]
    public void A_loop_that_is_always_busy_is_not_stuck()
    {
        for (var i = 0; i < 5; i++)
        {
            using var round = LoopWatch.Begin("BusyLoop");
            Assert.DoesNotContain("BusyLoop", Check(times: 10));
        }
    }

    [Theory]
    [InlineData(30, true)]
    [InlineData(35, false)]
    public async Task A_starved_process_has_no_stuck_loop(int secondsBetweenChecks, bool isStuck)
    {
        var time = new FakeTimeProvider();
        using var stop = new CancellationTokenSource();
        using var round = LoopWatch.Begin("SlowLoop");

        // Without a synchronization context, each check runs inside the call that moves the clock.
        var running = await Task.Run<Task>(() =>
        {
            var watching = _watch.RunAsync(_path, time, stop.Token);
            for (var i = 0; i < 20; i++)
            {
                time.Advance(TimeSpan.FromSeconds(secondsBetweenChecks));
            }

            return watching;
        });

        Assert.Equal(isStuck, Check(times: 0).Contains("SlowLoop"));
        await stop.CancelAsync();
        await running;
    }

    // Other tests of this process have rounds too.
    private string[] Check(int times)
    {
        for (var i = 0; i < times; i++)
        {
            _watch.Check(_path);
        }

        return LoopWatch.Read(_path, Environment.ProcessId)?.Split(", ") ?? [];
    }
}
