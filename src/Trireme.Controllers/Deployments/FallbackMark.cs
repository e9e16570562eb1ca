using System.Globalization;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;

namespace Trireme.Controllers.Deployments;

/// <summary>The annotation of a ReplicaSet that a newer revision can fall back to.</summary>
/// <param name="Revision">The newer revision. Any change of the template makes another, which voids the mark.</param>
/// <param name="Since">When its rollout began.</param>
/// <param name="StartupSeconds">How long the old pods took to become ready.</param>
internal sealed record FallbackMark(long Revision, DateTimeOffset Since, int StartupSeconds)
{
    public const string Annotation = "trireme.dev/fallback-for";

    /// <summary>Null while the newer revision is only watched.</summary>
    public ReleaseVerdict? Verdict { get; init; }

    /// <summary>Null if the ReplicaSet has none that is valid.</summary>
    public static FallbackMark? Of(ReplicaSet replicaSet) =>
        replicaSet.Metadata.Annotations?.GetValueOrDefault(Annotation)?.Split(' ', 5)
            is [var first, var second, var third, .. var rest]
        && long.TryParse(first, CultureInfo.InvariantCulture, out var revision)
        && KubernetesTime.TryParse(second, out var since)
        && int.TryParse(third, CultureInfo.InvariantCulture, out var startup)
            ? new(revision, since, startup)
            {
                Verdict = rest is [var reason, var message] ? new(reason, message) : null,
            }
            : null;

    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Revision} {KubernetesTime.Format(Since)} {StartupSeconds}")
        + (Verdict is null ? "" : $" {Verdict.Reason} {Verdict.Message}");
}
