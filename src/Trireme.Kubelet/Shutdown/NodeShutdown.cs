using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Kubelet.Containers;

namespace Trireme.Kubelet.Shutdown;

/// <summary>What a node does when its machine goes down: it says so, takes no new pods, and ends those it has, the least important first (KEP-2000, KEP-2712).</summary>
/// <param name="options">How long which pods have.</param>
/// <param name="activePods">The pods that run, including those that already terminate.</param>
/// <param name="end">Ends a pod within a time.</param>
/// <param name="restart">Starts a pod anew that this node has of itself, from a manifest: nobody else replaces it.</param>
/// <param name="hasEnded">Whether a pod, by uid, has ended.</param>
/// <param name="events">Tells users.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Receives what happens.</param>
internal sealed class NodeShutdown(
    KubeletOptions options,
    Func<IReadOnlyList<Pod>> activePods,
    Action<Pod, TimeSpan, WaitingReason> end,
    Action<Pod> restart,
    Func<string, bool> hasEnded,
    IEventRecorder events,
    TimeProvider time,
    ILogger<NodeShutdown> logger)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(200);

    private static readonly TimeSpan s_unmountTime = TimeSpan.FromSeconds(20);

    // systemd takes a while to reach the pods after logind has stopped waiting, so shorter periods would only kill them sooner.
    private static readonly TimeSpan s_shortestTotal = TimeSpan.FromSeconds(30);

    private static readonly WaitingReason s_refusal = new("NodeShutdown", "Pod was rejected as the node is shutting down.");

    /// <summary>Why a pod has failed that a shutdown ended.</summary>
    public static readonly WaitingReason Termination = new("Terminated", "Pod was terminated in response to imminent node shutdown.") { IsDisruption = true };

    private readonly List<Pod> _ended = [];
    private volatile bool _isShuttingDown;

    /// <summary>Called when the node's readiness changed.</summary>
    public Action Changed { get; set; } = () => { };

    /// <summary>Whether the pods are stopped with the whole cluster. They stay bound then, and restart with the machine.</summary>
    public Func<bool> ArePodsSuspended { get; init; } = () => false;

    /// <summary>How long all pods have together.</summary>
    public TimeSpan Total => options.ShutdownGracePeriods.Aggregate(TimeSpan.Zero, (sum, p) => sum + p.Grace);

    /// <summary>How long logind will wait. If that is less than <see cref="Total"/>, the periods shrink, so that critical pods get their turn.</summary>
    public TimeSpan Granted { get; set; } = TimeSpan.MaxValue;

    /// <summary>Why the node is not ready; null when the machine stays.</summary>
    public string? Problem => _isShuttingDown ? "node is shutting down" : null;

    /// <summary>Why no pod is taken; null when the machine stays.</summary>
    public WaitingReason? Refusal => _isShuttingDown ? s_refusal : null;

    /// <summary>Ends all pods. Returns when they have ended, or had the time they have.</summary>
    /// <param name="cancellationToken">Called off: pods that were not told to end yet stay.</param>
    public async Task BeginAsync(CancellationToken cancellationToken)
    {
        if (ArePodsSuspended())
        {
            return;
        }

        _isShuttingDown = true;
        Changed();
        events.OfNode(options.NodeName, "Normal", "NodeShutdown", "Shutdown manager detected shutdown event");
        var available = Granted > s_shortestTotal ? Granted : s_shortestTotal;
        var periods = options.ShutdownGracePeriods.Select(period => available < Total ? period with { Grace = available * (period.Grace / Total) } : period);
        foreach (var (grace, pods) in Group(activePods(), periods))
        {
            logger.LogInformation("Node is shutting down: terminating {Count} pods within {Grace}", pods.Count, grace);
            var began = time.GetTimestamp();
            foreach (var pod in pods)
            {
                var own = pod.TerminationGracePeriod();
                if (own > grace)
                {
                    events.Event(pod, "Warning", "GracePeriodShortened", FormattableString.Invariant(
                        $"The node shuts down, and gives the pod {grace.TotalSeconds:0} s of its {own.TotalSeconds:0} s"));
                }

                // A second request would run the preStop hook of a deleted pod again.
                if (pod.Metadata.DeletionTimestamp is null)
                {
                    end(pod, own < grace ? own : grace, Termination);
                    _ended.Add(pod);
                }
            }

            // The period is a ceiling. A volume that cannot be unmounted must not use it up.
            var needed = pods.Max(pod => pod.TerminationGracePeriod()) + s_unmountTime;
            var timeout = needed < grace ? needed : grace;
            while (!pods.All(p => hasEnded(p.Uid())) && time.GetElapsedTime(began) < timeout)
            {
                await Task.Delay(s_pause, time, cancellationToken);
            }
        }
    }

    /// <summary>The machine stays after all. Pods of the API that have ended are replaced by their controllers. Not to be called while pods are being ended.</summary>
    public void CallOff()
    {
        if (!_isShuttingDown)
        {
            return;
        }

        logger.LogInformation("Node shutdown was cancelled");
        _isShuttingDown = false;
        Changed();
        _ended.Where(p => p.IsStatic()).ToList().ForEach(restart);
        _ended.Clear();
    }

    /// <summary>Which pods end together, the least important first: each has the time of the highest priority that it reaches, and of the lowest if it reaches none.</summary>
    public static IReadOnlyList<(TimeSpan Grace, IReadOnlyList<Pod> Pods)> Group(IEnumerable<Pod> pods, IEnumerable<ShutdownGrace> periods)
    {
        var ordered = periods.OrderBy(p => p.Priority).ToList();
        return ordered.Count == 0 ? [] :
        [
            .. pods.GroupBy(pod => Math.Max(0, ordered.FindLastIndex(p => p.Priority <= (pod.Spec?.Priority ?? 0))))
                .OrderBy(g => g.Key)
                .Select(g => (ordered[g.Key].Grace, (IReadOnlyList<Pod>)[.. g])),
        ];
    }
}
