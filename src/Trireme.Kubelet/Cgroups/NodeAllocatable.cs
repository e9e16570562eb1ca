using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Lifetime;
using Trireme.Component.Resources;

namespace Trireme.Kubelet.Cgroups;

/// <summary>Feeds the <see cref="PodBudget"/> with the node's pods, and enforces it on their cgroups.</summary>
internal sealed class NodeAllocatable
{
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(5);

    private readonly KubeletOptions _options;
    private readonly CgroupManager _cgroups;
    private readonly TimeProvider _time;

    // Guards all that follows.
    private readonly Lock _lock = new();
    private readonly PodBudget _budget;
    private (MachineResources Limits, long BurstableMilliCpu) _applied;
    private bool _isInherited = true;

    /// <summary>Creates the cgroups. The checkpointed pods stand in for the API's list until that arrives.</summary>
    public NodeAllocatable(
        KubeletOptions options,
        MachineResources capacity,
        CgroupManager cgroups,
        IReadOnlyList<Pod> checkpointed,
        TimeProvider time
    )
    {
        (_options, _cgroups, _time) = (options, cgroups, time);
        var enforced = capacity with
        {
            MemoryBytes = Math.Min(capacity.MemoryBytes, cgroups.AllPods.MemoryLimit ?? long.MaxValue),
            Pids = Math.Min(capacity.Pids, cgroups.AllPods.PidLimit ?? long.MaxValue),
        };
        var evictionMemory = options.Reserved(EvictionSignal.MemoryAvailable, capacity.MemoryBytes);
        _budget = new PodBudget(capacity, options.KubeReserved, evictionMemory, enforced, time);
        Pods = () => (false, checkpointed);
        Reconcile();
    }

    /// <summary>The pods bound to the node, and whether the API has listed them yet.</summary>
    public Func<(bool IsListed, IReadOnlyList<Pod> Bound)> Pods { get; set; }

    /// <summary>The CPU and memory that pods may request.</summary>
    public MachineResources Current()
    {
        lock (_lock)
        {
            // A pod that was scheduled while the kubelet restarted must count before it is admitted.
            if (_isInherited)
            {
                Reconcile();
            }

            return _budget.Allocatable;
        }
    }

    public Task RunAsync(IEventRecorder events, CancellationToken cancellationToken)
    {
        var wasComplete = true;
        return Loops.EveryAsync(s_period, _time, RoundAsync, cancellationToken);

        Task RoundAsync(CancellationToken stop)
        {
            var isComplete = Reconcile();
            if (wasComplete && !isComplete)
            {
                events.OfNode(
                    _options.NodeName,
                    "Warning",
                    "ReservationDeferred",
                    "Existing pods request or use part of what is reserved for the system, and keep it. "
                        + "Move pods to other nodes: the reservation takes full effect an hour later."
                );
            }

            wasComplete = isComplete;
            return Task.CompletedTask;
        }
    }

    /// <returns>Whether the whole reservation is in force.</returns>
    private bool Reconcile()
    {
        lock (_lock)
        {
            var (isListed, bound) = Pods();
            var pods = bound.Where(p => !p.IsTerminal()).ToList();

            // The node reports whole KiB.
            var memory = (long)Math.Ceiling(Requests(pods, ResourceName.Memory) / 1024) * 1024;
            var used = new MachineResources(0, _cgroups.AllPods.UnreclaimableMemory ?? 0, _cgroups.AllPods.Pids ?? 0);
            _budget.Update(new MachineResources(MilliCpu(pods), memory, 0), used, _isInherited);
            _isInherited = !isListed;

            var burstable = MilliCpu(pods.Where(p => PodResources.QosClass(p.Spec) == PodQOSClass.Burstable));

            // v1 refuses a limit that it cannot reclaim down to at once, and another program may have lifted ours.
            var isLifted = !(_cgroups.AllPods.MemoryLimit <= _budget.Limits.MemoryBytes);
            if (isLifted || _applied != (_budget.Limits, burstable))
            {
                _cgroups.EnsureRoots(_budget.Limits, _options.KubeReserved.MilliCpu, burstable);
                _applied = (_budget.Limits, burstable);
            }

            return _budget.Limits == _budget.Target;
        }
    }

    private static long MilliCpu(IEnumerable<Pod> pods) => (long)Math.Ceiling(Requests(pods, ResourceName.Cpu) * 1000);

    // Anybody can bind a pod that requests exabytes, which must not overflow the sum.
    private static decimal Requests(IEnumerable<Pod> pods, string resource) =>
        Math.Min(1L << 48, pods.Sum(p => Math.Min(1L << 48, PodResources.Requested(p.Spec, resource))));
}
