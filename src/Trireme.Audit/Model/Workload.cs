using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Autoscaling.V2;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;

namespace Trireme.Audit.Model;

/// <summary>Pods that stand in for each other and are meant to run for ever: of a Deployment, a StatefulSet, a DaemonSet or any other controller, or one alone.</summary>
/// <param name="obj">Their controller, or the first of them where that is of a kind that is not read.</param>
/// <param name="template">What a new one would be.</param>
internal sealed class Workload(IKubernetesObject obj, PodTemplateSpec? template)
{
    private static readonly string[] s_system = ["/dev", "/etc", "/lib", "/proc", "/run", "/sys", "/tmp", "/usr", "/var/run", "/var/log", "/var/lib/kubelet", "/var/lib/docker", "/opt/cni"];

    public IKubernetesObject Object { get; } = obj;

    public string Kind { get; init; } = obj.Kind ?? "";

    public string Name { get; init; } = obj.Name;

    public string? Namespace => Object.Namespace;

    public PodSpec Spec { get; } = template?.Spec ?? new();

    public ObjectMeta? PodMetadata { get; } = template?.Metadata;

    public Dictionary<string, string>? Labels { get; } = template?.Metadata?.Labels;

    /// <summary>How many are wanted now.</summary>
    public int Replicas { get; init; }

    public HorizontalPodAutoscaler? Autoscaler { get; init; }

    /// <summary>Those that have not ended and are not being deleted.</summary>
    public IReadOnlyList<Pod> Pods { get; init; } = [];

    /// <summary>Those that are ready, on nodes that are.</summary>
    public IReadOnlyList<Pod> Serving { get; init; } = [];

    /// <summary>Those that are being deleted.</summary>
    public IReadOnlyList<Pod> Leaving { get; init; } = [];

    /// <summary>The one node that its template names; null for none.</summary>
    public string? Pin => Spec.NodeName is { Length: > 0 } name ? name : RequiredLabel(WellKnownLabels.Hostname);

    /// <summary>The spread constraints for which a pod is left without a node.</summary>
    public IEnumerable<TopologySpreadConstraint> HardSpreads => (Spec.TopologySpreadConstraints ?? []).Where(c => c.WhenUnsatisfiable == "DoNotSchedule");

    /// <summary>Whether people choose its replicas and its template, so that a patch can mend it.</summary>
    public bool IsScaled => Object is not Pod && Kind != "DaemonSet";

    /// <summary>A directory of its node that it writes to, and that is not the system's; null for none.</summary>
    public string? HostData => Kind == "DaemonSet" ? null : (Spec.Volumes ?? [])
        .Where(v => v.HostPath?.Type is null or "" or "Directory" or "DirectoryOrCreate" && (Spec.Containers ?? []).SelectMany(c => c.VolumeMounts ?? []).Any(m => m.Name == v.Name && !m.ReadOnly))
        .Select(v => v.HostPath?.Path).FirstOrDefault(path => path is { Length: > 1 } && !s_system.Any(prefix => path.StartsWith(prefix, StringComparison.Ordinal)));

    /// <summary>How many there are at least. A DaemonSet of a manifest will have several.</summary>
    public int Least => Kind == "DaemonSet" && Pods.Count == 0 ? 2 : Replicas == 0 ? 0 : Autoscaler?.Spec?.MinReplicas ?? Replicas;

    /// <summary>How long a pod is left on a node that is silent; null for ever. Admission gives five minutes to who says nothing.</summary>
    public TimeSpan? Patience => PodFailover.ToleratedTime(Pods.Count > 0 ? Pods[0].Spec : Spec);

    /// <summary>The only value of a node label that its selector and required affinity allow; null if there are more.</summary>
    public string? RequiredLabel(string key)
    {
        var values = (Spec.Affinity?.NodeAffinity?.RequiredDuringSchedulingIgnoredDuringExecution?.NodeSelectorTerms ?? [])
            .Select(term => term.MatchExpressions?.Find(e => e.Key == key && e is { Operator: "In", Values.Count: 1 })?.Values![0]);
        return Spec.NodeSelector?.GetValueOrDefault(key) ?? (values.Distinct().ToList() is [var only] ? only : null);
    }

    public override string ToString() => $"{Kind} {Namespace}/{Name}";
}
