using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.NodeStatus;

namespace Trireme.Kubelet.Eviction;

/// <summary>Enforces the hard memory threshold, for the machine and for <c>kubepods</c>.</summary>
/// <remarks>
/// The limit on <c>kubepods</c> protects the control plane without this. But at that limit all pods thrash, and the
/// kernel kills the largest process, which need not belong to the largest pod.
/// </remarks>
internal sealed class MemoryGuard(
    KubeletOptions options,
    Machine machine,
    CgroupManager cgroups,
    UrgentEviction eviction,
    TimeProvider time
)
{
    private const long SignificantBytes = 64 << 20;
    private static readonly TimeSpan s_shortestPause = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(5);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (options.HardThreshold(EvictionSignal.MemoryAvailable) is not { } threshold)
        {
            return;
        }

        var minimum = threshold.Value.Of(machine.MemoryBytes);
        while (true)
        {
            var margin = Available() - minimum;
            if (margin < 0)
            {
                // Killing small pods would not help, and the cause would grow meanwhile.
                var usage = eviction
                    .Candidates()
                    .ToDictionary(p => p, p => cgroups.Find(p.Uid())?.UnreclaimableMemory ?? 0);
                var ranked = EvictionTarget.Rank(
                    usage.Keys.Where(p => usage[p] >= SignificantBytes),
                    p => usage[p],
                    ResourceName.Memory
                );

                // The kernel may have killed the cause while the pods were measured.
                if (ranked is [var victim, ..] && Available() is var left && left < minimum)
                {
                    eviction.Kill(
                        victim,
                        EvictionTarget.Explain(victim, threshold, new(left, machine.MemoryBytes), []),
                        threshold.Signal
                    );
                    await eviction.WaitAsync(victim, () => Available() >= 2 * minimum, cancellationToken);
                }
                else
                {
                    // This state can last, and measuring every pod is not cheap.
                    await Task.Delay(TimeSpan.FromMilliseconds(250), time, cancellationToken);
                }
            }

            await Task.Delay(Headroom.Pause(margin, s_shortestPause, s_longestPause), time, cancellationToken);
        }
    }

    private long Available()
    {
        var forPods = cgroups.AllPods.MemoryLimit - cgroups.AllPods.UnreclaimableMemory;
        return Math.Min(machine.AvailableMemoryBytes, forPods ?? long.MaxValue);
    }
}
