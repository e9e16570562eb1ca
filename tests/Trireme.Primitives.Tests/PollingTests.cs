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
}
