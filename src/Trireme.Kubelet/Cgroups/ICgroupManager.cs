using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Cgroups;

/// <summary>The cgroups above the containers: <c>kubepods</c>, one per quality class, one per pod.</summary>
internal interface ICgroupManager
{
    /// <summary>Path of a pod's cgroup as CRI wants it, for example <c>/kubepods/burstable/pod0123</c>.</summary>
    string PodCgroup(Pod pod);

    /// <summary>Makes the pod's cgroup with its limits; containers must not be made before it.</summary>
    /// <param name="pod">The pod.</param>
    /// <param name="onlyGrow">Leaves alone what is larger already.</param>
    void EnsurePod(Pod pod, bool onlyGrow = false);

    /// <summary>Removes a pod's cgroup in every hierarchy and class; true when nothing of it is left.</summary>
    bool TryRemovePod(string podUid);

    /// <summary>Uids of the pods that have a cgroup.</summary>
    IReadOnlyCollection<string> ListPods();

    /// <summary>Bytes of memory that a pod uses and cannot give back easily; null when it has no cgroup.</summary>
    long? MemoryWorkingSet(string podUid);

    /// <summary>Processes and threads of a pod; null when it has no cgroup.</summary>
    long? Processes(string podUid);

    /// <summary>Processor time that a pod has used since it began; null when it has no cgroup.</summary>
    TimeSpan? CpuTime(string podUid);

    /// <summary>What the kernel counts of a container's processor time and memory, by the names of <c>cpu.stat</c> and <c>memory.stat</c>; empty when it has no cgroup.</summary>
    IReadOnlyDictionary<string, long> ContainerCounts(string podUid, string containerId);

    /// <summary>Where the cgroup of a container or sandbox is; on version 1, below this controller. Null when it has none.</summary>
    string? DirectoryOf(string podUid, string containerId, string controller);
}
