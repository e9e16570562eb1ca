using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;

namespace Trireme.Cluster;

/// <summary>Tells a node that only waits for a CNI plugin from one that has failed.</summary>
public static class NodeHealth
{
    /// <summary>Whether the kubelet's list of problems begins and ends with the missing CNI configuration.</summary>
    public static bool AwaitsPodNetwork(this Node node) =>
        node.Status?.Conditions?.Find(c => c.Type == NodeConditionType.Ready) is { Status: "False", Message: { } text }
        && text.StartsWith("container runtime network not ready", StringComparison.Ordinal)
        && text.EndsWith("cni plugin not initialized", StringComparison.Ordinal);

    /// <summary>Whether the machine works, with or without a pod network.</summary>
    public static bool IsUp(this Node node) => node.IsReady() || node.AwaitsPodNetwork();

    /// <summary>Whether it is as ready as Trireme can make it.</summary>
    public static bool IsReadyWithout(this Node node, BuiltIn disabled) =>
        disabled.HasFlag(BuiltIn.PodNetwork) ? node.IsUp() : node.IsReady();
}
