using Microsoft.Extensions.Time.Testing;

namespace Trireme.Primitives.Tests;

public sealed class WakeupTests
{
    [Fact]
    public async Task Many_calls_are_one_round_and_without_any_the_time_ends_the_wait()
    {
        var time = new FakeTimeProvider();
        var wakeup = new Wakeup(time);
        wakeup.Call();
        wakeup.Call();
        await wakeup.WaitAsync(Timeout.InfiniteTimeSpan, TestContext.Current.CancellationToken);

        var waiting = wakeup.WaitAsync(TimeSpan.FromSeconds(2), TestContext.Current.CancellationToken);
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.False(waiting.IsCompleted);

        time.Advance(TimeSpan.FromSeconds(1));
        await waiting;
    }
}
