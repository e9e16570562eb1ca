using Trireme.TestKit;

namespace Trireme.Testing.Tests;

public sealed class TestClockTests
{
    [Fact]
    public async Task A_leap_brings_what_is_due_and_nothing_else()
    {
        using var deadline = Eventually.Deadline();
        var clock = new TestClock(TimeSpan.Zero);
        var began = clock.GetTimestamp();
        var (hour, day) = (Task.Delay(TimeSpan.FromHours(1), clock, deadline.Token), Task.Delay(TimeSpan.FromDays(1), clock, deadline.Token));
        using var hourly = new PeriodicTimer(TimeSpan.FromHours(1), clock);

        for (var leaps = 0; leaps < 2; leaps++)
        {
            clock.Advance(TimeSpan.FromHours(2));
            await hourly.WaitForNextTickAsync(deadline.Token);
        }

        await hour;
        await Task.Delay(TimeSpan.FromMilliseconds(1), clock, deadline.Token); // it goes by itself too
        Assert.False(day.IsCompleted);
        Assert.True(clock.GetElapsedTime(began) > TimeSpan.FromHours(4));
        Assert.Throws<ArgumentOutOfRangeException>(() => clock.Advance(TimeSpan.FromSeconds(-1)));
    }
}
