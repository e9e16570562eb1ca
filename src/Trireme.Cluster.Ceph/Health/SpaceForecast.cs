using Trireme.Api.Volumes;
using Trireme.Primitives;

namespace Trireme.Cluster.Health;

/// <summary>Predicts whether replicated storage fills within a week.</summary>
/// <remarks>
/// The last prediction stands while copies are missing. A disk that is down does not limit the available space,
/// although it must take all new data when it returns.
/// </remarks>
internal sealed class SpaceForecast(TimeProvider time)
{
    private readonly FillTrend _trend = new(time);

    public StorageReport AddTo(StorageReport report, StorageReport previous)
    {
        if (report.Usage is not { } usage)
        {
            return report;
        }

        var hasAllCopies =
            report is { Error: null, CopySets.Count: > 0 }
            && report.CopySets.All(set => set.Active && set.Nodes.Count >= set.Wanted);
        var fillsSoon = hasAllCopies
            ? _trend.Observe(usage.UsedBytes, usage.AvailableBytes)
            : previous.Usage is { FillsSoon: true };
        return report with { Usage = usage with { FillsSoon = fillsSoon } };
    }
}
