using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Cgroups;

/// <summary>What follows for the kernel from what a pod asks for and its quality of service.</summary>
internal static class PodQos
{
    /// <summary>Processor time a cgroup gets per period, in microseconds.</summary>
    public const long CpuPeriod = 100_000;

    /// <summary>Smallest weight that the kernel takes.</summary>
    public const long MinShares = 2;

    /// <summary>
    /// How readily the kernel kills a container's processes: -997 for guaranteed, 1000 for best effort, in between the less
    /// the larger a share of the machine's memory was requested.
    /// </summary>
    public static int OomScoreAdjust(Pod pod, Container container, long memoryCapacity)
    {
        if (pod.Spec?.PriorityClassName == "system-node-critical")
        {
            return -997;
        }

        switch (PodResources.QosClass(pod.Spec))
        {
            case PodQOSClass.Guaranteed:
                return -997;
            case PodQOSClass.BestEffort:
                return 1000;
            default:
                var request = (long)Amount(container.Resources?.Requests, ResourceName.Memory);
                var score = 1000 - (memoryCapacity > 0 ? (int)(1000m * request / memoryCapacity) : 0);
                return Math.Clamp(score, 3, 999);
        }
    }

    /// <summary>Weight for a request in thousandths of a core.</summary>
    public static long Shares(long milliCpu) => milliCpu == 0 ? MinShares : Math.Clamp(milliCpu * 1024 / 1000, MinShares, 262_144);

    /// <summary>Quota per <see cref="CpuPeriod"/> for a limit in thousandths of a core; 0 for no limit. The kernel takes no less than 1 ms.</summary>
    public static long Quota(long milliCpu) => milliCpu == 0 ? 0 : Math.Max(milliCpu * CpuPeriod / 1000, 1000);

    /// <summary>What the pod's cgroup gets; no limit when one of its containers, init containers among them, has none.</summary>
    /// <param name="pod">The pod. Its spec alone counts: what it had before a resize is over.</param>
    public static CgroupResources CgroupOf(Pod pod)
    {
        var requested = PodResources.Requested(pod.Spec, ResourceName.Cpu);
        return new CgroupResources(
            Shares(Milli(requested > 0 ? requested : PodResources.Limits(pod.Spec, ResourceName.Cpu))),
            Quota(PodResources.IsLimited(pod.Spec, ResourceName.Cpu) ? Milli(PodResources.Limits(pod.Spec, ResourceName.Cpu)) : 0),
            PodResources.IsLimited(pod.Spec, ResourceName.Memory) ? (long)PodResources.Limits(pod.Spec, ResourceName.Memory) : 0);
    }

    /// <summary>What a container's cgroup gets.</summary>
    public static CgroupResources CgroupOf(Container container) => new(
        Shares(MilliCpu(container.Resources?.Requests, container.Resources?.Limits)),
        Quota(MilliCpu(container.Resources?.Limits, null)),
        (long)Amount(container.Resources?.Limits, ResourceName.Memory));

    /// <summary>What one container is asked for and limited to.</summary>
    public static Cri.V1.LinuxContainerResources ContainerResources(Pod pod, Container container, long memoryCapacity, bool isCgroupV2 = false)
    {
        var settings = CgroupOf(container);
        var resources = new Cri.V1.LinuxContainerResources
        {
            CpuShares = settings.CpuShares,
            CpuPeriod = CpuPeriod,
            CpuQuota = settings.CpuQuota,
            MemoryLimitInBytes = settings.MemoryLimit,
            OomScoreAdj = OomScoreAdjust(pod, container, memoryCapacity),
            HugepageLimits = { HugePages.LimitsOf(pod, container) },
        };
        if (isCgroupV2)
        {
            // An OOM kill takes the whole container. runc refuses this on v1, where OomGroupKiller does it.
            resources.Unified["memory.oom.group"] = "1";
        }

        return resources;
    }

    private static long MilliCpu(Dictionary<string, Quantity>? first, Dictionary<string, Quantity>? fallback)
    {
        var amount = Amount(first, ResourceName.Cpu);
        return Milli(amount > 0 ? amount : Amount(fallback, ResourceName.Cpu));
    }

    private static long Milli(decimal cores) => (long)decimal.Ceiling(cores * 1000);

    private static decimal Amount(Dictionary<string, Quantity>? list, string resource) => PodResources.Amount(list, resource) ?? 0;
}

/// <summary>Settings of a cgroup; 0 means no limit.</summary>
/// <param name="CpuShares">Weight on cgroup v1's scale (1024 is one core).</param>
/// <param name="CpuQuota">Microseconds per <see cref="PodQos.CpuPeriod"/>.</param>
/// <param name="MemoryLimit">Bytes.</param>
internal readonly record struct CgroupResources(long CpuShares, long CpuQuota, long MemoryLimit);
