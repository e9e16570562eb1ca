using Microsoft.Extensions.Time.Testing;
using Trireme.Volumes.Controllers;

namespace Trireme.Volumes.Tests.Controllers;

public sealed class ErasurePaceTests
{
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch.AddYears(50));
    private readonly ErasurePace _pace;

    public ErasurePaceTests() => _pace = new(_time);

    [Fact]
    public void Rounds_wait_for_new_figures_and_grow_while_space_is_short()
    {
        int[] percents = [64, 66, 66, 66, 66, 65, 64, 66];

        Assert.Equal([0, 1, 0, 2, 0, 4, 0, 1], percents.Select(percent => Sweep(percent, minutesOld: 120)));
    }

    [Theory]
    [InlineData(79, 0)]
    [InlineData(80, 100)]
    public void What_was_just_deleted_goes_only_when_writes_will_soon_block(int percent, int erased) =>
        Assert.Equal(erased, Sweep(percent, minutesOld: 59));

    private int Sweep(int percent, int minutesOld)
    {
        _time.Advance(TimeSpan.FromSeconds(30));
        _pace.BeginSweep(percent);
        return Enumerable.Repeat(_time.GetUtcNow().AddMinutes(-minutesOld), 100).Count(_pace.TryTake);
    }
}
