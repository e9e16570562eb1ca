using Microsoft.Extensions.Time.Testing;

namespace Trireme.Primitives.Tests;

public sealed class PollingTests
{
    [Theory]
    [InlineData(100)]
    [InlineData(250)]
    [InlineData(2000)]
    public void Polls_meet_at_multiples_of_their_interval_and_never_spin(int interval)
    {
        for (var now = 0; now < 2 * interval; now++)
        {
            var wait = Polling.UntilNext(TimeSpan.FromMilliseconds(interval), now).TotalMilliseconds;

            Assert.Equal(0, (now + wait) % interval);
            Assert.InRange(wait, 0.25 * interval, 1.25 * interval);
        }
    }

    [Theory]
    [InlineData(2500)]
    [InlineData(30_000)]
    public void Rare_polls_end_on_the_tick_that_is_nearest_to_their_interval(int interval)
    {
        for (var now = 0; now < 2000; now++)
        {
            var wait = Polling.UntilNext(TimeSpan.FromMilliseconds(interval), now).TotalMilliseconds;

            Assert.Equal(0, (now + wait) % 1000);
            Assert.InRange(wait, interval - 500, interval + 500);
        }
    }

    [Theory]
    [InlineData(0, 50)]
    [InlineData(2000, 200)]
    [InlineData(60_000, 500)]
    public void A_command_polls_less_often_the_longer_it_has_waited(int waited, int pause) =>
        Assert.Equal(pause, Polling.PauseAfter(TimeSpan.FromMilliseconds(waited)).TotalMilliseconds);

    [Fact]
    public async Task A_poll_that_overruns_is_followed_at_once_unless_the_loop_is_cancelled()
    {
        var time = new FakeTimeProvider();
        var interval = TimeSpan.FromSeconds(1);
        using var stop = new CancellationTokenSource();
        var polls = 0;

        var loop = Polling.EveryAsync(interval, time, OverrunAsync, stop.Token);
        time.Advance(interval);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            loop.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken)
        );
        Assert.Equal(3, polls);

        Task OverrunAsync(CancellationToken _)
        {
            time.Advance(2 * interval);
            return ++polls == 3 ? stop.CancelAsync() : Task.CompletedTask;
        }
    }
}
