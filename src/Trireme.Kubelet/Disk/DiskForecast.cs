using Trireme.Api;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Kubelet.Disk;

/// <summary>Warns days before pods are evicted for disk space. What the budget can delete counts as free.</summary>
internal sealed class DiskForecast(DiskBudget budget, string directory, Action<NodeProblem?> report, TimeProvider time)
{
    private static readonly NodeProblem s_filling = new(
        NodeProblems.DiskFilling,
        "SteadyGrowth",
        "At its current growth, the data disk runs out of space within a week: enlarge it, or delete data"
    );

    // Also how long a warning outlasts a cleanup.
    private static readonly TimeSpan s_period = TimeSpan.FromMinutes(20);

    private readonly FillTrend _trend = new(time);

    public Task RunAsync(CancellationToken cancellationToken) =>
        Loops.EveryAsync(s_period, time, CheckAsync, cancellationToken);

    internal async Task CheckAsync(CancellationToken cancellationToken)
    {
        try
        {
            var available = Math.Max(
                0,
                await budget.ObtainableBytesAsync(DiskUse.Workloads, directory, cancellationToken)
            );
            report(_trend.Observe(budget.SpaceOf(directory).Total - available, available) ? s_filling : null);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The disk's health check reports that.
        }
    }
}
