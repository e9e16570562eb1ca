using Trireme.Component.Lifetime;

namespace Trireme.Component.Tests.Lifetime;

public sealed class CoalescingTimersTests
{
    private static readonly TimeSpan s_never = Timeout.InfiniteTimeSpan;

    private readonly CoalescingTimers _time = Assert.IsType<CoalescingTimers>(CoalescingTimers.Start());

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task No_timer_fires_early_or_is_lost_among_cancelled_ones()
    {
        var random = new Random(1);
        var delays = Enumerable.Range(0, 500).Select(_ => TimeSpan.FromMilliseconds(random.Next(1, 200))).ToList();

        await Task.WhenAll(delays.Select(delay => Task.Run(() => WaitAsync(delay), Token)))
            .WaitAsync(TimeSpan.FromMinutes(1), Token);

        async Task WaitAsync(TimeSpan delay)
        {
            new CancellationTokenSource(delay / 2, _time).Dispose();
            var began = _time.GetTimestamp();
            await Task.Delay(delay, _time, Token);
            Assert.True(_time.GetElapsedTime(began) >= delay);
        }
    }

    [Fact]
    public async Task Timers_that_are_cancelled_or_put_off_wake_nothing()
    {
        for (var minutes = 100; minutes > 0; minutes--)
        {
            using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(minutes), _time);
            timeout.CancelAfter(TimeSpan.FromDays(40));
        }

        await Task.Delay(TimeSpan.FromMilliseconds(20), _time, Token);

        Assert.Equal(1, _time.Wakeups);
    }

    [Fact]
    public async Task A_periodic_timer_repeats_in_its_creators_context_until_it_is_disposed()
    {
        var local = new AsyncLocal<string> { Value = "creator" };
        var fired = System.Threading.Channels.Channel.CreateUnbounded<string?>();
        var timer = _time.CreateTimer(_ => fired.Writer.TryWrite(local.Value), null, s_never, s_never);

        Assert.True(timer.Change(TimeSpan.Zero, TimeSpan.FromMilliseconds(5)));
        for (var i = 0; i < 3; i++)
        {
            Assert.Equal(
                "creator",
                await fired.Reader.ReadAsync(Token).AsTask().WaitAsync(TimeSpan.FromMinutes(1), Token)
            );
        }

        await timer.DisposeAsync();
        Assert.False(timer.Change(TimeSpan.Zero, s_never));
        Assert.Throws<ArgumentOutOfRangeException>(() => timer.Change(TimeSpan.FromSeconds(-1), s_never));
    }
}
