using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Scheduling.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class CannotRestartRule() : Rule(
    "cannot-restart",
    "Pods run on when their service account, priority class or ConfigMap is deleted, or when no node suits them any more. Their replacements are refused.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        cluster.Workloads.Where(w => IsStranded(cluster, w)).Select(workload => new Finding(
            Level.Warning, Subject.Of(workload), "no node has the labels that it asks for, without a taint that it does not tolerate", "each pod that is lost", UntilSomebodyActs,
            Mend.Run("Make nodes suit it, or ask for less", "kubectl get nodes --show-labels"))).Concat(Lacking(cluster));

    // On one node it is the matter of one-place, and on cordoned ones that of node-down.
    private static bool IsStranded(ClusterModel cluster, Workload workload) => workload.IsScaled && !cluster.ControlPlane.Grows && !cluster.Placement.Eligible(workload, null).Any()
        && workload.Serving.Select(p => cluster.Find<Node>(null, p.Spec?.NodeName)).Distinct().Count(n => n is not null && n.Spec?.Unschedulable != true) > 1;

    private static IEnumerable<Finding> Lacking(ClusterModel cluster) =>
        from workload in cluster.Workloads
        from missing in new[] { Missing<ServiceAccount>(cluster, workload.Namespace, workload.Spec.ServiceAccountName), Missing<PriorityClass>(cluster, null, workload.Spec.PriorityClassName) }
            .Concat(ConfigMapsOf(workload.Spec).Select(name => Missing<ConfigMap>(cluster, workload.Namespace, name)))
        where missing is not null && workload.Replicas > 0
        select new Finding(Level.Warning, Subject.Of(workload), $"its {missing} does not exist", "each pod that is lost", UntilSomebodyActs, new($"Create {missing}, or name another"));

    private static IEnumerable<string?> ConfigMapsOf(PodSpec spec) =>
    [
        .. (spec.Volumes ?? []).Select(v => v.ConfigMap).Where(m => m?.Optional != true).Select(m => m?.Name),
        .. (spec.Containers ?? []).SelectMany(c => c.EnvFrom ?? []).Select(e => e.ConfigMapRef).Where(m => m?.Optional != true).Select(m => m?.Name),
        .. (spec.Containers ?? []).SelectMany(c => c.Env ?? []).Select(e => e.ValueFrom?.ConfigMapKeyRef).Where(m => m?.Optional != true).Select(m => m?.Name),
    ];

    private static string? Missing<T>(ClusterModel cluster, string? @namespace, string? name) =>
        name is { Length: > 0 } && cluster.Knows<T>() && cluster.Find<T>(@namespace, name) is null ? $"{typeof(T).Name} {name}" : null;
}
