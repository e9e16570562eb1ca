using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Lifetime;
using Trireme.TestKit;

namespace Trireme.Component.Tests.Lifetime;

public sealed class HaltWatchTests
{
    [Fact]
    public void Time_that_passes_while_the_process_runs_is_no_halt()
    {
        var time = new FakeTimeProvider();
        using var watch = new HaltWatch(time);
        for (var i = 0; i < 100; i++)
        {
            time.Advance(TimeSpan.FromMilliseconds(500));
        }

        Assert.Equal(0, watch.Halts);
    }

    [Fact]
    public void The_first_who_asks_after_a_halt_hears_of_it_and_everybody_is_told_once()
    {
        var time = new HaltingTime();
        using var watch = new HaltWatch(time);
        var told = 0;
        watch.Resumed += () => Interlocked.Increment(ref told);

        time.Halt(TimeSpan.FromSeconds(3));
        Assert.Equal(1, watch.Halts);
        Assert.Equal(1, watch.Halts);
        time.Halt(TimeSpan.FromHours(3));
        Assert.Equal(2, watch.Halts);
        Assert.Equal(2, Volatile.Read(ref told));
    }

    [Fact]
    public void A_hiccup_is_no_halt()
    {
        var time = new HaltingTime();
        using var watch = new HaltWatch(time);
        time.Halt(TimeSpan.FromSeconds(1));
        Assert.Equal(0, watch.Halts);
    }

    [Fact]
    public async Task Without_anybody_asking_the_timer_notices()
    {
        var time = new HaltingTime();
        using var watch = new HaltWatch(time);
        var told = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        watch.Resumed += told.SetResult;
        time.Halt(TimeSpan.FromSeconds(3));
        await told.Task.WaitAsync(TimeSpan.FromSeconds(30), TestContext.Current.CancellationToken);
    }

    [Fact]
    public void A_process_that_worked_all_the_while_did_not_stand_still()
    {
        var time = new HaltingTime();
        var start = time.GetTimestamp();
        using var watch = new HaltWatch(time, () => time.GetElapsedTime(start) * Environment.ProcessorCount, () => TimeSpan.Zero);
        time.Halt(TimeSpan.FromSeconds(3));
        Assert.Equal(0, watch.Halts);
    }

    [Fact]
    public void Standing_in_line_for_a_processor_is_no_halt()
    {
        var time = new HaltingTime();
        var start = time.GetTimestamp();
        using var watch = new HaltWatch(time, () => TimeSpan.Zero, () => time.GetElapsedTime(start));
        time.Halt(TimeSpan.FromSeconds(3));
        Assert.Equal(0, watch.Halts);
    }

    [Theory]
    [InlineData(3, 0)]
    [InlineData(6, 1)]
    public void A_garbage_collection_is_a_halt_only_if_it_is_very_long(int seconds, int halts)
    {
        var time = new HaltingTime();
        var start = time.GetTimestamp();
        using var watch = new HaltWatch(time, () => TimeSpan.Zero, () => TimeSpan.Zero, () => time.GetElapsedTime(start));
        time.Halt(TimeSpan.FromSeconds(seconds));
        Assert.Equal(halts, watch.Halts);
    }

    [Fact]
    public void Earlier_garbage_collections_excuse_no_halt()
    {
        var time = new HaltingTime();
        using var watch = new HaltWatch(time, () => TimeSpan.Zero, () => TimeSpan.Zero, () => TimeSpan.FromMinutes(1));
        time.Halt(TimeSpan.FromSeconds(3));
        Assert.Equal(1, watch.Halts);
    }

    [Fact]
    public async Task A_wait_for_a_processor_just_after_reading_the_counter_is_no_halt()
    {
        var time = new HaltingTime();
        var reads = 0;
        TimeSpan QueueTime()
        {
            if (Interlocked.Increment(ref reads) > 1)
            {
                return TimeSpan.FromSeconds(3);
            }

            time.Halt(TimeSpan.FromSeconds(3));
            return TimeSpan.Zero;
        }

        using var watch = new HaltWatch(time, () => TimeSpan.Zero, QueueTime);
        await Eventually.HoldsAsync(() => Volatile.Read(ref reads) > 1, "the counter is read again");
        Assert.Equal(0, watch.Halts);
    }

    [Fact]
    public void A_slow_handler_does_not_hold_those_who_ask()
    {
        var time = new HaltingTime();
        using var watch = new HaltWatch(time, () => TimeSpan.Zero, () => TimeSpan.Zero);
        var (asked, timedOut) = (new TaskCompletionSource(), false);
        watch.Resumed += () => timedOut = !asked.Task.Wait(TimeSpan.FromSeconds(8));
        time.Halt(TimeSpan.FromSeconds(3));

        Assert.Equal(1, watch.Halts);
        Assert.False(timedOut);
        asked.SetResult();
    }

    [Fact]
    public async Task A_crowded_thread_pool_is_no_halt()
    {
        var time = new CrowdedTime();
        using var watch = new HaltWatch(time);
        var start = time.GetTimestamp();
        while (time.GetElapsedTime(start) < TimeSpan.FromSeconds(2.5))
        {
            await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, TestContext.Current.CancellationToken);
        }

        Assert.Equal(0, watch.Halts);
    }

    /// <summary>Its timers wait for a free thread for ever.</summary>
    private sealed class CrowdedTime : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }
}
