using Trireme.Kubelet.Eviction;

namespace Trireme.Kubelet.Tests.Eviction;

public sealed class HeadroomTests
{
    [Theory]
    [InlineData(-1, 25)]
    [InlineData(1000, 250)]
    [InlineData(11_000, 2000)]
    [InlineData(1_000_000, 5000)]
    public void A_guard_pauses_longer_the_more_is_left(long mebibytes, int milliseconds) =>
        Assert.Equal(
            TimeSpan.FromMilliseconds(milliseconds),
            Headroom.Pause(mebibytes << 20, TimeSpan.FromMilliseconds(25), TimeSpan.FromSeconds(5))
        );
}
