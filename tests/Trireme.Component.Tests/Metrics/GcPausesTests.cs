using Trireme.Component.Metrics;

namespace Trireme.Component.Tests.Metrics;

public sealed class GcPausesTests
{
    [Fact]
    public void Collections_between_two_scrapes_count_one_by_one()
    {
        var start = GC.GetTotalPauseDuration();
        var before = GcPauses.OfProcess.ReadLongest();

        // The sum must exceed any pause that earlier tests caused.
        for (var count = 0; count < 3 || GC.GetTotalPauseDuration() - start <= before; count++)
        {
            GC.Collect();
            GC.WaitForPendingFinalizers();
        }

        var longest = GcPauses.OfProcess.ReadLongest();
        var sum = GC.GetTotalPauseDuration() - start;
        Assert.InRange(longest.Ticks, Math.Max(1, before.Ticks), sum.Ticks - 1);
    }
}
