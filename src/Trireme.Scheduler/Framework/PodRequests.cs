using Trireme.Api.Models.Core.V1;

namespace Trireme.Scheduler.Framework;

/// <summary>What a pod asks of a node, in the units in which nodes are compared.</summary>
internal static class PodRequests
{
    // What a container without a request counts as in scores, so that many such pods do not pile up on one node: 0.1 cores and 200 MB.
    private const decimal DefaultCpu = 0.1m;
    private const decimal DefaultMemory = 200 * 1024 * 1024;

    /// <summary>The request that a node must be able to hold.</summary>
    public static Resource Of(Pod pod) => Resource.Of(PodResources.RequestedNames(pod.Spec).Select(name => (name, Resource.Amount(name, PodResources.Requested(pod, name)))));

    /// <summary>The request with a default where a container asks for nothing. An explicit zero is what the user wants.</summary>
    public static (long MilliCpu, long Memory) NonZero(Pod pod) => (
        Resource.Amount(ResourceName.Cpu, PodResources.Requested(pod, ResourceName.Cpu, DefaultCpu)),
        Resource.Amount(ResourceName.Memory, PodResources.Requested(pod, ResourceName.Memory, DefaultMemory)));
}
