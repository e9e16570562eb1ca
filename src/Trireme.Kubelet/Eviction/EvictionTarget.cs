using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Eviction;

/// <summary>Who goes when the node is short of something, and what he is told.</summary>
internal static class EvictionTarget
{
    /// <summary>What is given back by ending pods, as users are told.</summary>
    public static string ResourceOf(EvictionSignal signal) => signal switch
    {
        EvictionSignal.MemoryAvailable => ResourceName.Memory,
        EvictionSignal.NodeFsAvailable or EvictionSignal.ImageFsAvailable => ResourceName.EphemeralStorage,
        EvictionSignal.PidAvailable => "pids",
        _ => "inodes",
    };

    /// <summary>The order in which pods are ended: those over their request first, then by priority, then by how far over they are.</summary>
    /// <param name="pods">Candidates.</param>
    /// <param name="usage">How much a pod uses.</param>
    /// <param name="resource">Whose requests count; of files and processes nobody can request any.</param>
    public static IReadOnlyList<Pod> Rank(IEnumerable<Pod> pods, Func<Pod, long> usage, string resource) =>
        [.. pods.Where(p => !p.IsCritical())
            .Select(p => (Pod: p, Over: usage(p) - PodResources.Requested(p, resource)))
            .OrderByDescending(p => p.Over > 0)
            .ThenBy(p => p.Pod.Spec?.Priority ?? 0)
            .ThenByDescending(p => p.Over)
            .Select(p => p.Pod)];

    /// <summary>Why a pod is ended: what is short, how much of it is left, and which containers use more than they asked for.</summary>
    /// <param name="pod">The pod.</param>
    /// <param name="threshold">What was passed.</param>
    /// <param name="left">What is left.</param>
    /// <param name="containers">How much containers use, by name; those of which that is not known are missing.</param>
    public static string Explain(Pod pod, EvictionThreshold threshold, Observation left, IEnumerable<(string Name, long Used)> containers)
    {
        var resource = ResourceOf(threshold.Signal);
        var text = new StringBuilder($"The node was low on resource: {resource}. Threshold quantity: {Amount(threshold.Value.Of(left.Capacity))}, available: {Amount(left.Available)}. ");
        foreach (var (name, used) in containers)
        {
            var requests = pod.AllContainers().FirstOrDefault(c => c.Name == name)?.Resources?.Requests;
            if (used > (PodResources.Amount(requests, resource) ?? 0))
            {
                var request = requests?.TryGetValue(resource, out var asked) == true ? asked.Canonical() : "0";
                text.Append($"Container {name} was using {Amount(used)}, request is {request}, has larger consumption of {resource}. ");
            }
        }

        return text.ToString();

        Quantity Amount(long units) => Quantity.Of(units, resource is "pids" or "inodes" ? QuantityFormat.DecimalSI : QuantityFormat.BinarySI);
    }
}
