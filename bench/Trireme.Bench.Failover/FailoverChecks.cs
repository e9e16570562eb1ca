using Trireme.Lab;

namespace Trireme.Bench.Failover;

/// <summary>Judges what a run has recorded. Missing evidence is never a success.</summary>
internal static class FailoverChecks
{
    /// <summary>So many answers in a row end an outage. Fewer could all miss a dead endpoint by chance.</summary>
    public const int RecoveryRequests = 50;

    /// <summary>When the last failed request began, in seconds; infinity if the outage has not ended.</summary>
    public static double OutageEnd(IReadOnlyList<(double Start, bool Answered)> requests)
    {
        var hasEnded = requests.TakeLast(RecoveryRequests).Count(request => request.Answered) == RecoveryRequests;
        return hasEnded ? requests.LastOrDefault(request => !request.Answered).Start : double.PositiveInfinity;
    }

    /// <summary>Whether each replica is ready on a node of its own, given the nodes of the ready pods.</summary>
    public static bool IsSpread(IReadOnlyCollection<string> nodes, int replicas) =>
        nodes.Count == replicas && nodes.Distinct().Count() == replicas;

    /// <summary>One finding for each container that no longer runs.</summary>
    public static IEnumerable<string> Replaced(IReadOnlyList<string> before, IReadOnlyList<string> after) =>
        before.Count > 0
            ? before.Except(after).Select(pod => $"replaced or restarted: {pod}")
            : throw new LabException("no container ran at the start");

    /// <summary>The lines of a component's current and rotated logs that contain a text.</summary>
    public static IEnumerable<string> LogLines(string directory, string component, string text) =>
        Directory.GetFiles(directory, $"{component}.log*") is { Length: > 0 } files
            ? files
                .SelectMany(file => File.ReadLines(file))
                .Where(line => line.Contains(text, StringComparison.Ordinal))
            : throw new LabException($"{directory} has no log of {component}");
}
