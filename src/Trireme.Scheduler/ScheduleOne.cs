using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;
using Trireme.Scheduler.Cache;
using Trireme.Scheduler.Framework;
using Trireme.Scheduler.Queue;

namespace Trireme.Scheduler;

/// <summary>Takes one pod after another from the queue and finds it a node.</summary>
/// <remarks>
/// The story of a pod:
/// <list type="number">
/// <item>Take it from the queue; drop it when it is being deleted or is assumed already.</item>
/// <item>Bring the snapshot up to date.</item>
/// <item>Find nodes that fit: PreFilter, then Filter on nodes in turn, until enough are found.</item>
/// <item>None fits: PostFilter may evict less important pods; the pod goes back with the reason in its status and in an event.</item>
/// <item>Score the nodes that fit and take the best, one of the best at random.</item>
/// <item>Assume it there, so that the next pod sees the room taken, and Reserve.</item>
/// <item>Bind, while the next pod is already being scheduled. When that fails everything since (6) is undone, and the pod is tried again after a back-off.</item>
/// </list>
/// (1) to (6) run one pod at a time and wait for nothing; so throughput is bound by how many bindings the API takes. If this process dies before (7) nothing has
/// happened; if it dies during (7) the API knows whether the pod is bound, and the next leader reads it there.
/// </remarks>
internal sealed class ScheduleOne(
    SchedulingFramework framework,
    SchedulingQueue queue,
    SchedulerCache cache,
    IPodWriter pods,
    SchedulerMetrics metrics,
    SchedulerOptions options,
    Random random,
    TimeProvider time,
    ILogger logger) : IDisposable
{
    /// <summary>Below this many nodes all are looked at, and never fewer than this many are wanted.</summary>
    private const int MinFeasibleNodesToFind = 100;

    private const int MinFeasibleNodesPercentage = 5;

    private readonly Diagnosis _diagnosis = new(new Snapshot());
    private readonly SemaphoreSlim _bindings = new(options.MaxConcurrentBindings, options.MaxConcurrentBindings);
    private int _nextStartNodeIndex;

    // Kept from pod to pod only so as not to be allocated for each.
    private readonly List<NodeInfo> _feasible = [];
    private long[] _scores = [];

    /// <summary>The cluster as the last cycle saw it.</summary>
    internal Snapshot Snapshot => _diagnosis.Snapshot;

    public void Dispose() => _bindings.Dispose();

    /// <summary>Schedules until cancelled; then waits for the bindings under way, whose requests are cancelled too.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                var queued = await queue.PopAsync(cancellationToken);
                try
                {
                    await ScheduleAsync(queued, cancellationToken);
                }
                catch (OperationCanceledException)
                {
                    // Taken out but not decided: it must be there for the next term.
                    queue.AddUnschedulable(queued);
                    throw;
                }
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping, or leadership was lost.
        }

        for (var i = 0; i < options.MaxConcurrentBindings; i++)
        {
            await _bindings.WaitAsync(CancellationToken.None);
        }

        _bindings.Release(options.MaxConcurrentBindings);
    }

    /// <summary>Schedules one pod. Returns when it is decided; the binding goes on in the background.</summary>
    public async Task ScheduleAsync(QueuedPodInfo queued, CancellationToken cancellationToken)
    {
        await _bindings.WaitAsync(cancellationToken);
        var binding = Task.CompletedTask;
        try
        {
            using var round = LoopWatch.Begin();
            binding = SchedulingCycle(queued, cancellationToken);
        }
        finally
        {
            _ = ReleaseAfterAsync(binding);
        }
    }

    /// <summary>How many nodes that fit are enough, so that time per pod does not grow with the cluster.</summary>
    internal static int NumFeasibleNodesToFind(int percentage, int nodes)
    {
        if (nodes < MinFeasibleNodesToFind)
        {
            return nodes;
        }

        if (percentage == 0)
        {
            percentage = Math.Max(MinFeasibleNodesPercentage, 50 - (nodes / 125));
        }

        return Math.Max(nodes * Math.Min(percentage, 100) / 100, MinFeasibleNodesToFind);
    }

    private async Task ReleaseAfterAsync(Task binding)
    {
        try
        {
            await binding;
        }
        finally
        {
            _bindings.Release();
        }
    }

    /// <summary>(1) to (6); the task is (7).</summary>
    private Task SchedulingCycle(QueuedPodInfo queued, CancellationToken cancellationToken)
    {
        // (1)
        var start = time.GetTimestamp();
        var pod = queued.Pod;
        if (pod.IsTerminating || cache.Contains(pod.Uid))
        {
            queue.Done(pod.Uid);
            return Task.CompletedTask;
        }

        // (2)
        cache.UpdateSnapshot(Snapshot);
        framework.Nominator.UpdateSnapshot(Snapshot);
        _diagnosis.Clear();

        // (3) and (5)
        var state = new CycleState();
        string? nodeName;
        var room = default(PostFilterResult);
        try
        {
            nodeName = SelectNode(state, pod);
            if (nodeName is null && Snapshot.Count > 0)
            {
                room = framework.RunPostFilter(state, pod, _diagnosis);
            }
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            // A plugin's bug with this pod must not keep others from being scheduled.
            return HandleFaultAsync(queued, exception.Message, exception, cancellationToken);
        }

        // (4)
        if (nodeName is null)
        {
            return HandleNoFitAsync(queued, room, start, cancellationToken);
        }

        // (6)
        if (!cache.AssumePod(pod, nodeName))
        {
            queue.Done(pod.Uid);
            return Task.CompletedTask;
        }

        queue.EndNomination(pod.Uid, nodeName);
        var reserved = framework.RunReserve(state, pod, nodeName);
        if (!reserved.IsSuccess)
        {
            cache.ForgetPod(pod);
            queued.UnschedulablePlugins = reserved.IsRejected ? new HashSet<string> { reserved.Plugin } : queued.UnschedulablePlugins;
            return HandleFaultAsync(queued, reserved.Message, reserved.Cause, cancellationToken);
        }

        metrics.Decided(time.GetElapsedTime(start));
        return BindingCycleAsync(queued, state, nodeName, start, cancellationToken);
    }

    /// <summary>The node for the pod; null when none fits, with the reasons in the diagnosis.</summary>
    private string? SelectNode(CycleState state, PodInfo pod)
    {
        if (Snapshot.Count == 0)
        {
            return null;
        }

        var (status, candidates) = framework.RunPreFilter(state, pod, _diagnosis);
        if (status.Code == SchedulingCode.Error)
        {
            throw new InvalidOperationException(status.Message, status.Cause);
        }

        if (!status.IsSuccess)
        {
            return null;
        }

        FindNodesThatFit(state, pod, candidates);
        var found = _feasible.Count;
        if (found <= 1)
        {
            return found == 0 ? null : _feasible[0].Name;
        }

        _scores = _scores.Length < 2 * found ? new long[2 * found] : _scores;
        var totals = _scores.AsSpan(0, found);
        framework.RunScores(state, pod, CollectionsMarshal.AsSpan(_feasible), Snapshot, totals, _scores.AsSpan(found, found));
        return _feasible[BestOf(totals)].Name;
    }

    private void FindNodesThatFit(CycleState state, PodInfo pod, HashSet<string>? candidates)
    {
        _feasible.Clear();

        // The node that was cleared for this pod is where it goes, if it fits there now.
        if ((framework.Nominator.NodeOf(pod.Uid) ?? pod.NominatedNodeName) is { } nominated && candidates?.Contains(nominated) != false)
        {
            Try(Snapshot.Find(nominated));
            if (_feasible.Count > 0)
            {
                return;
            }
        }

        if (candidates is not null)
        {
            foreach (var name in candidates)
            {
                Try(Snapshot.Find(name));
            }

            return;
        }

        // Each pod starts where the last one stopped, so that all nodes get their turn although only some are looked at.
        var nodes = Snapshot.Nodes;
        var wanted = NumFeasibleNodesToFind(options.PercentageOfNodesToScore, nodes.Length);
        var next = _nextStartNodeIndex % nodes.Length;
        for (var visited = 0; visited < nodes.Length && _feasible.Count < wanted; visited++)
        {
            Try(nodes[next]);
            next = next + 1 == nodes.Length ? 0 : next + 1;
        }

        _nextStartNodeIndex = next;

        void Try(NodeInfo? node)
        {
            if (node is null)
            {
                return;
            }

            var status = framework.RunFiltersWithNominatedPods(state, pod, node);
            if (status.IsSuccess)
            {
                _feasible.Add(node);
            }
            else
            {
                _diagnosis.Reject(node, status);
            }
        }
    }

    private int BestOf(ReadOnlySpan<long> scores)
    {
        var best = 0;
        var equals = 1;
        for (var i = 1; i < scores.Length; i++)
        {
            if (scores[i] > scores[best])
            {
                best = i;
                equals = 1;
            }
            else if (scores[i] == scores[best] && random.Next(++equals) == 0)
            {
                best = i;
            }
        }

        return best;
    }

    /// <summary>(7)</summary>
    private async Task BindingCycleAsync(QueuedPodInfo queued, CycleState state, string nodeName, long start, CancellationToken cancellationToken)
    {
        var pod = queued.Pod;
        try
        {
            var status = await framework.RunPreBindAsync(state, pod, nodeName, cancellationToken);
            status = status.IsSuccess ? await framework.RunBindAsync(state, pod, nodeName, cancellationToken) : status;
            if (status.IsSuccess)
            {
                queue.Done(pod.Uid);
                metrics.Scheduled(time.GetElapsedTime(start), queued.Attempts, time.GetElapsedTime(queued.InitialTimestamp));
                return;
            }

            Undo(state, pod, nodeName);
            await HandleFaultAsync(queued, status.Message, status.Cause, cancellationToken);
        }
        catch (OperationCanceledException)
        {
            // Leadership was lost while the request was on its way: it may have been applied, in which case the watch will say so.
            Undo(state, pod, nodeName);
            queue.AddUnschedulable(queued);
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            // A plugin's bug must not lose the pod.
            Undo(state, pod, nodeName);
            await HandleFaultAsync(queued, exception.Message, exception, cancellationToken);
        }
    }

    /// <summary>The room is free again, and pods that were refused for want of it get another try.</summary>
    private void Undo(CycleState state, PodInfo pod, string nodeName)
    {
        framework.RunUnreserve(state, pod, nodeName);
        cache.ForgetPod(pod);
        queue.MoveAllToActiveOrBackoffQueue(
            new ClusterChange(new ClusterEvent(EventResource.AssignedPod, EventAction.Delete), OldPod: pod));
    }

    /// <summary>(4)</summary>
    private async Task HandleNoFitAsync(QueuedPodInfo queued, PostFilterResult result, long start, CancellationToken cancellationToken)
    {
        var (pod, attempt) = (queued.Pod, queued.Attempts);
        string message;
        if (Snapshot.Count == 0)
        {
            message = "no nodes available to schedule pods";
            queued.UnschedulablePlugins = new HashSet<string> { "NodeName" };
            result = result with { NominatedNodeName = "" };
        }
        else
        {
            (message, queued.UnschedulablePlugins) = _diagnosis.Conclude();
            message += result.Status is { IsSuccess: false, Message.Length: > 0 } status ? $" preemption: {status.Message}" : "";
        }

        metrics.Unschedulable(time.GetElapsedTime(start));
        var victims = result.Victims ?? [];

        // The room is the pod's from now on, even before the victims are gone. Less important pods that waited for the node look elsewhere.
        var displaced = result.NominatedNodeName is { Length: > 0 } nominated ? framework.Nominator.PodsFor(nominated).Where(p => p.Priority < pod.Priority).ToList() : [];
        displaced.ForEach(other => queue.EndNomination(other.Uid));
        var isWaiting = queue.BeginRefusal(pod, result.NominatedNodeName);

        // Otherwise autoscalers and the next leader would still count them on that node.
        await Task.WhenAll(displaced.Select(other => ClearNominationAsync(other, cancellationToken)));
        if (!isWaiting)
        {
            return;
        }

        var areEvicted = false;
        try
        {
            areEvicted = await TryReleaseAsync(pod, result, cancellationToken)
                && await TryPreemptAsync(pod, victims, result.NominatedNodeName, cancellationToken);
            await ReportFailureAsync(pod, PodReason.Unschedulable, message, areEvicted ? result.NominatedNodeName : "", cancellationToken);
        }
        finally
        {
            if (!areEvicted)
            {
                // A fault: nobody will tell the queue that there is room, and without its back-off the pod would try it again and again.
                queued.UnschedulablePlugins = new HashSet<string>();
                queue.AddUnschedulable(queued, "");
            }
            else if (queue.AddUnschedulable(queued, result.NominatedNodeName))
            {
                queue.AllowEarly(queued, attempt, victims.Select(victim => victim.Uid).Where(cache.Contains));
            }
        }
    }

    private async Task ClearNominationAsync(PodInfo pod, CancellationToken cancellationToken)
    {
        try
        {
            await pods.ClearNominationAsync(pod.Pod, cancellationToken);
        }
        catch (Exception exception)
        {
            // Its next attempt writes its status again.
            logger.LogInformation(exception, "Failed to update the status of pod {Pod}", pod.ToString());
        }
    }

    private async Task<bool> TryReleaseAsync(PodInfo pod, PostFilterResult result, CancellationToken cancellationToken)
    {
        try
        {
            await (result.Release?.Invoke(cancellationToken) ?? Task.CompletedTask);
            return true;
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            logger.LogWarning(exception, "Failed to release the reservations of pod {Pod}", pod.ToString());
            return false;
        }
    }

    private async Task<bool> TryPreemptAsync(PodInfo pod, IReadOnlyList<PodInfo> victims, string? nodeName, CancellationToken cancellationToken)
    {
        if (victims.Count == 0)
        {
            return true;
        }

        metrics.Preempted(victims.Count);
        foreach (var victim in victims)
        {
            try
            {
                await pods.PreemptAsync(victim.Pod, pod.Pod, cancellationToken);
                pods.Record(victim.Pod, warning: false, "Preempted", "Preempting", $"Preempted by pod {pod.Uid} on node {nodeName}");
            }
            catch (Exception exception) when (exception is not OperationCanceledException)
            {
                logger.LogWarning(exception, "Failed to preempt pod {Victim} for pod {Pod}", victim.ToString(), pod.ToString());
                return false;
            }
        }

        return true;
    }

    /// <summary>Something failed that is no verdict on the pod: it comes back after its back-off, whatever happens in the cluster.</summary>
    private async Task HandleFaultAsync(QueuedPodInfo queued, string message, Exception? cause, CancellationToken cancellationToken)
    {
        metrics.Failed();
        logger.LogWarning(cause, "Failed to schedule pod {Pod}, will retry: {Reason}", queued.Pod.ToString(), message);
        queued.UnschedulablePlugins = new HashSet<string>();
        if (queue.BeginRefusal(queued.Pod, null))
        {
            await ReportFailureAsync(queued.Pod, PodReason.SchedulerError, message, null, cancellationToken);
            queue.AddUnschedulable(queued);
        }
    }

    private async Task ReportFailureAsync(PodInfo pod, string reason, string message, string? nominatedNodeName, CancellationToken cancellationToken)
    {
        pods.Record(pod.Pod, warning: true, "FailedScheduling", "Scheduling", message);
        var condition = new PodCondition
        {
            Type = PodConditionType.PodScheduled,
            Status = ConditionStatus.False,
            Reason = reason,
            Message = message,
            ObservedGeneration = pod.Pod.Metadata.Generation,
        };
        try
        {
            await pods.PatchStatusAsync(pod.Pod, condition, nominatedNodeName, cancellationToken);
        }
        catch (Exception exception) when (exception is not OperationCanceledException)
        {
            logger.LogInformation(exception, "Failed to update the status of pod {Pod}", pod.ToString());
        }
        catch (OperationCanceledException)
        {
            // The next leader will say it again.
        }
    }

    /// <summary>Reasons of the PodScheduled condition.</summary>
    private static class PodReason
    {
        public const string Unschedulable = "Unschedulable";
        public const string SchedulerError = "SchedulerError";
    }
}
