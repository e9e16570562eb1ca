using Trireme.Api.Timeline;
using Trireme.Cluster;
using Trireme.Output;

namespace Trireme.Commands.Diagnostics;

/// <summary>A workload as a user names it: NAME, NAMESPACE/NAME or KIND/NAME.</summary>
internal sealed record WorkloadName(string? Prefix, string Name, string? Namespace)
{
    /// <exception cref="UsageException">It has none of these forms, or names two namespaces.</exception>
    public static WorkloadName Parse(string text, string? space) =>
        text.Split('/') switch
        {
            [{ Length: > 0 } name] => new(null, name, space),
            [{ Length: > 0 } prefix, { Length: > 0 } name] => space is null
            || space == prefix
            || KindOf(prefix) is not null
                ? new(prefix, name, space)
                : throw new UsageException(
                    $"'{prefix}' is not deployment, statefulset, daemonset or the namespace given with -n"
                ),
            _ => throw new UsageException("The workload must be NAME, NAMESPACE/NAME or KIND/NAME"),
        };

    /// <exception cref="PhaseException">None of the workloads matches, or several do.</exception>
    public TimelineSubject Resolve(IEnumerable<TimelineSubject> workloads) =>
        workloads.Where(Matches).Distinct().ToList() switch
        {
            [var only] => only,
            [] => throw new PhaseException($"No Deployment, StatefulSet or DaemonSet matches {this}"),
            var several => throw new PhaseException(
                $"{this} matches {string.Join(", ", several)}: use KIND/NAME with -n"
            ),
        };

    public override string ToString() =>
        (Prefix is null ? $"'{Name}'" : $"'{Prefix}/{Name}'") + (Namespace is null ? "" : $" in namespace {Namespace}");

    private static string? KindOf(string word) =>
        word.ToLowerInvariant().Replace(".apps", "", StringComparison.Ordinal) switch
        {
            "deployment" or "deployments" or "deploy" => "Deployment",
            "statefulset" or "statefulsets" or "sts" => "StatefulSet",
            "daemonset" or "daemonsets" or "ds" => "DaemonSet",
            _ => null,
        };

    private bool Matches(TimelineSubject subject) =>
        subject.IsWorkload
        && subject.Name == Name
        && (Namespace is null || subject.Namespace == Namespace)
        && (Prefix is null || subject.Namespace == Prefix || subject.Kind == KindOf(Prefix));
}
