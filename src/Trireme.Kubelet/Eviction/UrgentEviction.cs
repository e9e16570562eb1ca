using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cgroups;

namespace Trireme.Kubelet.Eviction;

/// <summary>Evicts with SIGKILL, for shortages that a grace period would turn into an outage of the node.</summary>
/// <param name="manager">Records the eviction and terminates the pod.</param>
/// <param name="cgroups">Kills its processes, without a call to the runtime.</param>
/// <param name="pods">The pods of the node.</param>
/// <param name="time">Clock.</param>
internal sealed class UrgentEviction(
    EvictionManager manager,
    CgroupManager cgroups,
    Func<IReadOnlyList<Pod>> pods,
    TimeProvider time
)
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(30);

    /// <summary>Pods that have processes, including those in their termination grace period.</summary>
    public List<Pod> Candidates() => [.. pods().Where(p => !p.IsCritical() && cgroups.Processes(p.Uid()) > 0)];

    public IReadOnlyList<int> ProcessesOf(Pod pod) => cgroups.ProcessesOf(pod.Uid());

    /// <inheritdoc cref="EvictionManager.EvictNow"/>
    public void Kill(Pod pod, string message, EvictionSignal? shortage)
    {
        // In this order, so that the pod's worker does not restart the containers.
        manager.EvictNow(pod, message, shortage);
        if (cgroups.Find(pod.Uid()) is { } cgroup)
        {
            cgroups.Kill(cgroup);
        }
    }

    /// <summary>Waits until the shortage is over, or the pod and its tmpfs volumes are gone and cannot help more.</summary>
    public async Task WaitAsync(Pod pod, Func<bool> isOver, CancellationToken cancellationToken)
    {
        var began = time.GetTimestamp();
        while (!isOver() && cgroups.Find(pod.Uid()) is not null && time.GetElapsedTime(began) < s_timeout)
        {
            await Task.Delay(s_poll, time, cancellationToken);
        }
    }
}
