using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.DaemonSets;

/// <summary>Whether a daemon's pod belongs on a node: by name, selector, required affinity and taints. Resources play no part.</summary>
internal static class NodeFit
{
    // A daemon stays through what drives other pods away; https://kubernetes.io/docs/concepts/workloads/controllers/daemonset/#taints-and-tolerations
    private static readonly (string Key, string Effect)[] s_tolerated =
    [
        (WellKnownTaints.NotReady, "NoExecute"),
        (WellKnownTaints.Unreachable, "NoExecute"),
        (WellKnownTaints.DiskPressure, "NoSchedule"),
        (WellKnownTaints.MemoryPressure, "NoSchedule"),
        (WellKnownTaints.PidPressure, "NoSchedule"),
        (WellKnownTaints.Unschedulable, "NoSchedule"),
    ];

    /// <summary>What says of a node whether a pod must be created on it, and whether one that is there may stay.</summary>
    public static Func<Node, (bool Run, bool Continue)> Of(PodSpec spec)
    {
        var (selection, tolerations) = (new NodeSelection(spec), new Tolerations(WithDaemonTolerations(spec)));
        return node =>
        {
            if ((!string.IsNullOrEmpty(spec.NodeName) && spec.NodeName != node.Metadata.Name) || !selection.Matches(node.Metadata.Name!, node.Metadata.Labels))
            {
                return (false, false);
            }

            Taint[] taints = [.. node.Spec?.Taints ?? []];
            return (tolerations.FirstUntolerated(taints) is null, tolerations.FirstUntolerated(Array.FindAll(taints, t => t.Effect == TaintEffect.NoExecute)) is null);
        };
    }

    public static List<Toleration> WithDaemonTolerations(PodSpec spec)
    {
        List<Toleration> all = [.. spec.Tolerations ?? []];
        var added = spec.HostNetwork ? s_tolerated.Append((WellKnownTaints.NetworkUnavailable, "NoSchedule")) : s_tolerated;
        foreach (var (key, effect) in added)
        {
            if (!all.Exists(t => t.Key == key && t.Effect == effect && t.Operator == "Exists"))
            {
                all.Add(new Toleration { Key = key, Operator = "Exists", Effect = effect });
            }
        }

        return all;
    }

    /// <summary>Binds a pod to one node in a way that leaves the binding itself to the scheduler.</summary>
    public static void PinTo(PodSpec spec, string node)
    {
        var required = ((spec.Affinity ??= new Affinity()).NodeAffinity ??= new NodeAffinity()).RequiredDuringSchedulingIgnoredDuringExecution ??= new NodeSelector();
        required.NodeSelectorTerms = [new NodeSelectorTerm { MatchFields = [new NodeSelectorRequirement { Key = NodeTerms.NameField, Operator = "In", Values = [node] }] }];
    }

    /// <summary>The node that a pod is on or is pinned to; null for neither.</summary>
    public static string? TargetOf(Pod pod)
    {
        if (!string.IsNullOrEmpty(pod.Spec?.NodeName))
        {
            return pod.Spec.NodeName;
        }

        var terms = pod.Spec?.Affinity?.NodeAffinity?.RequiredDuringSchedulingIgnoredDuringExecution?.NodeSelectorTerms ?? [];
        return terms.SelectMany(t => t.MatchFields ?? []).FirstOrDefault(f => f is { Key: NodeTerms.NameField, Operator: "In", Values: [_] })?.Values![0];
    }
}
