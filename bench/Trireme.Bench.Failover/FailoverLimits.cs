namespace Trireme.Bench.Failover;

/// <summary>The seconds that docs/concepts/failover.md promises.</summary>
internal static class FailoverLimits
{
    public const double Connections = 2;
    public const double StatelessPod = 15;
    public const double FencedPod = 30;
    public const double PodWithVolumes = 45;
    public const double Spread = 180;

    /// <summary>The promises exclude image pulls. This one waits 3 s for the registry before it asks the mirror.</summary>
    public const double ImagePull = 5;

    /// <summary>One line for each time of each run that is over its limit.</summary>
    public static IEnumerable<string> Misses(IEnumerable<Result> results) =>
        results.SelectMany(result =>
            (string[])
                [
                    .. Miss(result, "connections failed for", result.Connections, Connections),
                    .. Miss(result, "the Deployment took", result.Deployment, StatelessPod),
                    .. Miss(result, "the fenced StatefulSet took", result.StatefulSet, FencedPod),
                    .. Miss(result, "without its registry it took", result.WithoutRegistry, StatelessPod + ImagePull),
                    .. Miss(result, "spreading took", result.Spread, Spread),
                ]
        );

    private static string[] Miss(Result result, string what, double seconds, double limit) =>
        seconds <= limit ? [] : [$"MISSED: {result.Scenario.Title}: {what} {seconds:0.00} s; the limit is {limit} s"];
}
