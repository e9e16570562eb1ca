namespace Trireme.Cluster.Applications;

/// <summary>A release that Helm refuses to upgrade, because its newest revision is unfinished.</summary>
/// <param name="Chart">Its entry.</param>
/// <param name="Release">That revision.</param>
/// <param name="RemainingTime">
/// How long the Helm that started it may still run. Null if someone else started it, whose limit is unknown.
/// </param>
/// <param name="HelmCommand">The start of a command for its cluster and namespace.</param>
internal sealed record PendingRelease(
    ChartApplication Chart,
    HelmRelease Release,
    TimeSpan? RemainingTime,
    string HelmCommand
)
{
    public bool IsAbandoned => RemainingTime <= TimeSpan.Zero;

    /// <summary>The state, and what happens next.</summary>
    public string Message
    {
        get
        {
            var state = $"the release {Chart.Namespace}/{Chart.Name} is {Release.Status}";
            var remedy = Release.IsUninstalling
                ? $"finish deleting it with '{HelmCommand} uninstall {Chart.Name}'"
                : $"choose a revision from its history and run '{HelmCommand} rollback {Chart.Name} REVISION'";
            var byHand = $"If no Helm is running, {remedy}";
            return RemainingTime switch
            {
                null => $"{state}, and another Helm may be at work on it, so it cannot be upgraded. {byHand}",
                { Ticks: > 0 } time => $"{state}, and an earlier run may still be at work on it. "
                    + $"It can be recovered in {Math.Ceiling(time.TotalMinutes)} min. {byHand}",
                _ => $"{state} since an interrupted run: revision {Release.Revision} will be marked as failed, "
                    + (Release.NeedsInstallHooks ? "and then installed again" : "and then upgraded"),
            };
        }
    }
}
