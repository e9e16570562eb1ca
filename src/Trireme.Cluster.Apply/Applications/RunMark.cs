using System.Globalization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Cluster.Applications;

/// <summary>A label that says which revision <c>cluster apply</c> started, and how long that Helm may run.</summary>
/// <remarks>Helm copies labels to later revisions, whoever makes them. So the mark names its own revision.</remarks>
internal sealed record RunMark(int Revision, TimeSpan MaxDuration)
{
    private const string Label = "trireme.dev/apply-run";

    /// <summary>Null unless <c>cluster apply</c> started the revision that this Secret records.</summary>
    public static RunMark? Of(Secret? record, int revision) =>
        record?.Metadata.Labels?.GetValueOrDefault(Label)?.Split('.') is [var marked, var limit]
        && marked == revision.ToString(CultureInfo.InvariantCulture)
        && uint.TryParse(limit, CultureInfo.InvariantCulture, out var seconds)
            ? new(revision, TimeSpan.FromSeconds(seconds))
            : null;

    public string ToLabel() => $"{Label}={Revision}.{(long)MaxDuration.TotalSeconds}";
}
