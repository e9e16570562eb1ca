using System.Globalization;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api;

/// <summary>The last time that pods were moved off an unhealthy node. It is an annotation of that Node.</summary>
/// <param name="At">When it began, on the controller manager's clock.</param>
/// <param name="Streak">How many nodes in a row were evacuated for this cause, including this one.</param>
/// <param name="Cause">The problem's type and reason.</param>
public sealed record NodeEvacuation(DateTimeOffset At, int Streak, string Cause)
{
    public const string Annotation = "trireme.dev/last-evacuation";

    /// <summary>How long the replacements get to start before another machine is taken out.</summary>
    public static TimeSpan Turn { get; } = TimeSpan.FromMinutes(2);

    /// <summary>Null if the annotation is missing or malformed.</summary>
    public static NodeEvacuation? Of(Node node) =>
        node.Metadata.Annotations?.GetValueOrDefault(Annotation)?.Split(' ', 3) is [var time, var count, var cause]
        && KubernetesTime.TryParse(time, out var at)
        && byte.TryParse(count, NumberStyles.None, CultureInfo.InvariantCulture, out var streak)
            ? new NodeEvacuation(at, streak, cause)
            : null;

    /// <summary>Whether the node is still unhealthy, and the turn of its evacuation has not ended.</summary>
    public static bool IsInProgress(Node node, DateTimeOffset now) =>
        Of(node) is { } last && last.At >= NodeProblems.TaintOf(node)?.TimeAdded && last.IsWithin(Turn, now);

    /// <summary>Counts in both directions, so that a time from a wrong clock blocks nothing for long.</summary>
    public bool IsWithin(TimeSpan period, DateTimeOffset now) => (now - At).Duration() < period;

    /// <summary>The value of the annotation.</summary>
    public override string ToString() => $"{KubernetesTime.Format(At)} {Streak} {Cause}";
}
