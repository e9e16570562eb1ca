using System.Collections.Concurrent;
using Trireme.Component.Lifetime;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cri;
using Trireme.Primitives;

namespace Trireme.Kubelet.Cgroups;

/// <summary>Does on cgroup v1 what <c>memory.oom.group</c> does on v2: an OOM kill ends the whole container.</summary>
internal sealed class OomGroupKiller(CgroupManager cgroups, TimeProvider time)
{
    public const int KilledExitCode = 137;

    private readonly long _startedAt = CriTime.ToNanoseconds(time.GetUtcNow());

    // Pod uids by container id. The evidence goes with the pod's cgroup, and a status must not change then.
    private readonly ConcurrentDictionary<string, string> _failed = new(StringComparer.Ordinal);

    /// <param name="isKnown">Whether a pod, by uid, is still on the node.</param>
    /// <param name="cancellationToken">Stops it.</param>
    public Task RunAsync(Func<string, bool> isKnown, CancellationToken cancellationToken)
    {
        if (cgroups.AllPods.IsUnified)
        {
            return Task.CompletedTask;
        }

        // Containers that survived a kill under an earlier kubelet stay until their next one.
        var total = MachineKills();
        var before = ContainerKills();
        return Loops.EveryAsync(Polling.Tick, time, RoundAsync, cancellationToken);

        Task RoundAsync(CancellationToken stop)
        {
            if (MachineKills() is var now && now != total)
            {
                total = now;
                foreach (var (container, _) in ContainerKills().Where(c => c.Value > before.GetValueOrDefault(c.Key)))
                {
                    cgroups.Kill(container);
                }

                foreach (var gone in _failed.Where(f => !isKnown(f.Value)))
                {
                    _failed.TryRemove(gone);
                }
            }

            return Task.CompletedTask;
        }
    }

    /// <summary>Fails a container that lost a process at its limit and exited with 0 before it could be killed.</summary>
    public void Amend(Cri.V1.ContainerStatus status)
    {
        if (
            cgroups.AllPods.IsUnified
            || status is not { Reason: "OOMKilled", ExitCode: 0 }
            || status.FinishedAt < _startedAt
        )
        {
            return;
        }

        // The reason alone proves nothing: v1 notifies every container below a cgroup that runs out of memory.
        var uid = RuntimeLabels.PodUidOf(status.Labels);
        var limit = status.Resources?.Linux?.MemoryLimitInBytes;
        var peak = cgroups.Find(uid) is { } pod ? KernelFile.Number(pod.FileOf("memory", "max_usage_in_bytes")) : null;
        var reachedLimit = limit > 0 && peak >= limit - Environment.SystemPageSize;
        if (reachedLimit || _failed.ContainsKey(status.Id))
        {
            _failed[status.Id] = uid;
            status.ExitCode = KilledExitCode;
        }
    }

    private static long? MachineKills() => KernelFile.Field(KernelFile.Text("/proc/vmstat"), "oom_kill");

    private Dictionary<Cgroup, long> ContainerKills()
    {
        var kills = new Dictionary<Cgroup, long>();
        foreach (var pod in cgroups.ListPods().Select(cgroups.Find).OfType<Cgroup>())
        {
            try
            {
                foreach (var directory in Directory.GetDirectories(pod.DirectoryOf("memory")))
                {
                    var container = pod with { Name = $"{pod.Name}/{Path.GetFileName(directory)}" };
                    kills[container] = KernelFile.Field(
                        KernelFile.Text(container.FileOf("memory", "oom_control")),
                        "oom_kill"
                    ) ?? 0;
                }
            }
            catch (IOException)
            {
                // The pod has just been removed.
            }
        }

        return kills;
    }
}
