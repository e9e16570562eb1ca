using System.Collections.Frozen;
using System.Runtime.InteropServices;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Queue;

/// <summary>How long pods wait before they are tried again.</summary>
internal sealed record SchedulingQueueOptions
{
    public TimeSpan InitialBackoff { get; init; } = TimeSpan.FromSeconds(1);

    public TimeSpan MaxBackoff { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>After this a refused pod is tried again without any event, in case one was missed.</summary>
    public TimeSpan MaxTimeInUnschedulable { get; init; } = TimeSpan.FromMinutes(5);
}

/// <summary>The pods that wait for a node.</summary>
/// <remarks>
/// <code>
///   Add ──► gated? ──yes──► Unschedulable (gated) ──gates gone──┐
///             │no                                               │
///             ▼                                                 │
///          Active ◄──────────────────────────────────────────---┤
///             │ Pop                 ▲ back-off over, or early   │
///             ▼                     │                           │
///         in flight ──fault──► Backoff ◄──event worth a try──┐  │
///             │                                  still backing off?
///             ├──refused──► Unschedulable ───────────────────┴──┘
///             ▼ Done
/// </code>
/// When no pod is active, one that was refused is taken out of Backoff early (KEP-5142). Only an event brings it there, so one that fits nowhere is not tried again and again.
/// Thread-safe; one lock, under which queueing hints are asked. A pod is in at most one of Active, Backoff, Unschedulable and in flight.
/// </remarks>
internal sealed class SchedulingQueue : IDisposable
{
    /// <summary>A plugin that registers nothing might be satisfied by anything.</summary>
    private static readonly ClusterEventWithHint[] s_anything = [new(new ClusterEvent(EventResource.Any, EventAction.All))];

    private readonly Lock _lock = new();
    private readonly SchedulingFramework _framework;
    private readonly SchedulingQueueOptions _options;
    private readonly TimeProvider _time;
    private readonly ActiveQueue _active;
    private readonly BackoffQueue _backoff;
    private readonly UnschedulablePods _unschedulable = new();
    private readonly Dictionary<string, ClusterEventWithHint[]> _hints = new(StringComparer.Ordinal);
    private readonly Dictionary<string, List<(QueuedPodInfo Pod, int Attempt)>> _preemptorsByVictim = new(StringComparer.Ordinal);
    private readonly ITimer _backoffTimer;
    private readonly ITimer _leftoverTimer;
    private TaskCompletionSource? _waiter;

    /// <param name="framework">Orders and gates the pods, and names the events that its plugins wait for.</param>
    /// <param name="options">Waiting times.</param>
    /// <param name="time">Clock and timers.</param>
    public SchedulingQueue(SchedulingFramework framework, SchedulingQueueOptions options, TimeProvider time)
    {
        _framework = framework;
        _options = options;
        _time = time;
        _active = new ActiveQueue(framework.Compare);
        _backoff = new BackoffQueue(options.InitialBackoff, options.MaxBackoff, framework.Compare);
        foreach (var plugin in framework.Plugins.OfType<IEnqueueExtensions>())
        {
            _hints[plugin.Name] = [.. plugin.EventsToRegister];
        }

        _backoffTimer = time.CreateTimer(_ => FlushBackoffCompleted(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        var period = options.MaxTimeInUnschedulable / 10;
        _leftoverTimer = time.CreateTimer(_ => FlushUnschedulableLeftover(), null, period, period);
    }

    public (int Active, int Backoff, int Unschedulable, int InFlight) Counts
    {
        get
        {
            lock (_lock)
            {
                return (_active.Heap.Count, _backoff.Count, _unschedulable.Count, _active.InFlightCount);
            }
        }
    }

    public void Dispose()
    {
        _backoffTimer.Dispose();
        _leftoverTimer.Dispose();
    }

    /// <summary>A new pending pod.</summary>
    public void Add(PodInfo pod)
    {
        lock (_lock)
        {
            var queued = TakeLocked(pod.Uid) ?? new QueuedPodInfo(pod, _time.GetTimestamp());
            queued.Pod = pod;
            MoveToActiveLocked(queued);
            NominateLocked(pod);
        }
    }

    /// <summary>A pending pod changed. Changes of status alone move nothing, or our own writes would bring every pod back.</summary>
    /// <param name="oldPod">As it was.</param>
    /// <param name="newPod">As it is.</param>
    /// <param name="actions">What changed about it that matters for scheduling.</param>
    public void Update(PodInfo oldPod, PodInfo newPod, EventAction actions)
    {
        lock (_lock)
        {
            if (oldPod.NominatedNodeName is not null && newPod.NominatedNodeName is null)
            {
                EndNomination(newPod.Uid);
            }

            var change = new ClusterChange(new ClusterEvent(EventResource.PendingPod, actions), OldPod: oldPod, NewPod: newPod);
            if (_active.IsInFlight(newPod.Uid))
            {
                _active.SetLatest(newPod);
                if (actions != EventAction.None)
                {
                    _active.Observe(change);
                }

                return;
            }

            if (_active.Heap.TryGet(newPod.Uid, out var queued))
            {
                queued.Pod = newPod;
                _active.Heap.Fix(queued);
            }
            else if ((queued = _backoff.Remove(newPod.Uid)) is not null)
            {
                queued.Pod = newPod;
                _backoff.Add(queued);
            }
            else if (_unschedulable.TryGet(newPod.Uid, out queued))
            {
                queued.Pod = newPod;
                if (actions != EventAction.None && (queued.Gated || IsWorthRequeuing(queued, change)))
                {
                    RequeueLocked(queued);
                }
            }
            else
            {
                MoveToActiveLocked(new QueuedPodInfo(newPod, _time.GetTimestamp()));
            }

            if (oldPod.NominatedNodeName != newPod.NominatedNodeName)
            {
                NominateLocked(newPod);
            }
        }
    }

    /// <summary>The pod is gone, was bound, or is not ours.</summary>
    public void Delete(string uid)
    {
        lock (_lock)
        {
            TakeLocked(uid);
            _active.SetGone(uid);
            EndNomination(uid);
        }
    }

    /// <summary>The pod in flight is refused, and stays in flight until that is written: another attempt meanwhile would evict others, or be overwritten.</summary>
    /// <param name="pod">The pod.</param>
    /// <param name="nominatedNodeName">The node whose room is the pod's from now on; null or empty for no new one.</param>
    /// <returns>False when it was deleted or seen bound meanwhile. It is done then.</returns>
    public bool BeginRefusal(PodInfo pod, string? nominatedNodeName)
    {
        lock (_lock)
        {
            if (_active.Fate(pod.Uid).Gone)
            {
                _active.Done(pod.Uid);
                return false;
            }

            if (nominatedNodeName is { Length: > 0 })
            {
                Release(_framework.Nominator.AddOrUpdate(pod, nominatedNodeName), nominatedNodeName);
            }

            return true;
        }
    }

    /// <summary>No room is kept for the pod any more.</summary>
    /// <param name="uid">The pod's.</param>
    /// <param name="takenOn">The node on which it takes room instead; null for none.</param>
    public void EndNomination(string uid, string? takenOn = null) => Release(_framework.Nominator.Remove(uid), takenOn);

    /// <summary>Waits for the most important pod and takes it out; it is in flight until <see cref="Done"/> or <see cref="AddUnschedulable"/>.</summary>
    public async ValueTask<QueuedPodInfo> PopAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            TaskCompletionSource waiter;
            lock (_lock)
            {
                if (TryPopLocked() is { } pod)
                {
                    return pod;
                }

                waiter = _waiter ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            }

            await waiter.Task.WaitAsync(cancellationToken);
        }
    }

    /// <summary>The pod that was taken out has been bound, or needs no node any more.</summary>
    public void Done(string uid)
    {
        lock (_lock)
        {
            _active.Done(uid);
        }
    }

    /// <summary>The pod that was taken out could not be scheduled: it waits for an event, or, after a fault, for its back-off.</summary>
    /// <param name="queued">The pod.</param>
    /// <param name="nominatedNodeName">The node that is being cleared for it; empty takes a nomination back, null leaves it as it is.</param>
    /// <returns>False when it need not come back: it was deleted or seen bound meanwhile, or is waiting already. Then it is nominated for nothing.</returns>
    public bool AddUnschedulable(QueuedPodInfo queued, string? nominatedNodeName = null)
    {
        lock (_lock)
        {
            var uid = queued.Pod.Uid;
            var (latest, gone) = _active.Fate(uid);
            queued.Pod = latest ?? queued.Pod;
            var worthIt = queued.UnschedulablePlugins.Count == 0 || _active.EventsSince(uid).Any(e => IsWorthRequeuing(queued, e));
            _active.Done(uid);
            if (gone || _active.Heap.TryGet(uid, out _) || _backoff.TryGet(uid, out _) || _unschedulable.TryGet(uid, out _))
            {
                EndNomination(uid);
                return false;
            }

            queued.Timestamp = _time.GetTimestamp();
            queued.BackoffCount++;
            queued.BackoffExpiry = queued.Timestamp + (long)(_backoff.Duration(queued.BackoffCount).TotalSeconds * _time.TimestampFrequency);
            if (worthIt)
            {
                RequeueLocked(queued);
            }
            else
            {
                _unschedulable.Add(queued);
            }

            // Decided here and not by the pod's status, which may still name the node of a nomination that was taken back.
            if (nominatedNodeName is { Length: > 0 })
            {
                Release(_framework.Nominator.AddOrUpdate(queued.Pod, nominatedNodeName), nominatedNodeName);
            }
            else if (nominatedNodeName is not null)
            {
                EndNomination(uid);
            }

            return true;
        }
    }

    /// <summary>The pod may be taken out of its back-off early, as soon as its victims are gone: any sooner, it might evict others for the room that is being made.</summary>
    /// <param name="queued">The pod, which has been given to <see cref="AddUnschedulable"/>.</param>
    /// <param name="attempt">Its <see cref="QueuedPodInfo.Attempts"/> when it was refused; nothing happens if there has been another since.</param>
    /// <param name="victims">Uids of its victims that are still there. Read under the lock, so that no deletion is missed.</param>
    public void AllowEarly(QueuedPodInfo queued, int attempt, IEnumerable<string> victims)
    {
        lock (_lock)
        {
            if (queued.Attempts != attempt)
            {
                return;
            }

            foreach (var victim in victims)
            {
                (CollectionsMarshal.GetValueRefOrAddDefault(_preemptorsByVictim, victim, out _) ??= []).Add((queued, attempt));
                queued.VictimsLeft++;
            }

            AllowEarlyLocked(queued);
        }
    }

    /// <summary>Something changed in the cluster: brings back the pods for which that may matter.</summary>
    public void MoveAllToActiveOrBackoffQueue(in ClusterChange change)
    {
        lock (_lock)
        {
            _active.Observe(change);
            if (change is { Event: { Resource: EventResource.AssignedPod, Action: EventAction.Delete }, OldPod: { } gone } && _preemptorsByVictim.Remove(gone.Uid, out var preemptors))
            {
                foreach (var (preemptor, _) in preemptors.Where(p => p.Pod.Attempts == p.Attempt))
                {
                    preemptor.VictimsLeft--;
                    AllowEarlyLocked(preemptor);
                }
            }

            HashSet<QueuedPodInfo>? moved = null;
            foreach (var (plugin, pods) in _unschedulable.ByPlugin)
            {
                foreach (var (wanted, hint) in HintsOf(plugin))
                {
                    if (!wanted.Covers(change.Event))
                    {
                        continue;
                    }

                    foreach (var queued in pods)
                    {
                        if (SaysQueue(hint, queued, change))
                        {
                            (moved ??= []).Add(queued);
                        }
                    }
                }
            }

            foreach (var queued in moved ?? [])
            {
                RequeueLocked(queued);
            }
        }
    }

    /// <summary>Pods whose back-off is over become active. Called by a timer; public for simulations that have their own.</summary>
    public void FlushBackoffCompleted()
    {
        lock (_lock)
        {
            foreach (var queued in _backoff.TakeExpired(_time.GetTimestamp()))
            {
                MoveToActiveLocked(queued);
            }

            ArmBackoffTimerLocked();
        }
    }

    /// <summary>Pods that have waited too long for an event are tried again. Called by a timer.</summary>
    public void FlushUnschedulableLeftover()
    {
        lock (_lock)
        {
            foreach (var queued in _unschedulable.Items.Where(q => !q.Gated && _time.GetElapsedTime(q.Timestamp) >= _options.MaxTimeInUnschedulable).ToList())
            {
                RequeueLocked(queued);
            }
        }
    }

    /// <summary>A nominated pod counts as if it were on its node: to those who were refused for its sake it is one that goes.</summary>
    private void Release(Nomination? ended, string? keptOn)
    {
        if (ended is not null && ended.NodeName != keptOn)
        {
            MoveAllToActiveOrBackoffQueue(new ClusterChange(new ClusterEvent(EventResource.AssignedPod, EventAction.Delete), OldPod: ended.Pod));
        }
    }

    private QueuedPodInfo? TryPopLocked()
    {
        while (_active.Heap.Count == 0 && _backoff.TakeEarly() is { } early)
        {
            MoveToActiveLocked(early);
        }

        var queued = _active.Pop();
        if (queued is not null)
        {
            // The verdict of the last attempt is not that of this one, which may end without any.
            queued.UnschedulablePlugins = FrozenSet<string>.Empty;
            (queued.MayGoEarly, queued.VictimsLeft) = (false, 0);
            queued.Attempts++;
        }

        return queued;
    }

    private void AllowEarlyLocked(QueuedPodInfo queued)
    {
        queued.MayGoEarly = queued.VictimsLeft == 0;
        if (queued.MayGoEarly && _backoff.Remove(queued.Pod.Uid) is { } backingOff)
        {
            RequeueLocked(backingOff);
        }
    }

    private bool IsWorthRequeuing(QueuedPodInfo queued, in ClusterChange change)
    {
        foreach (var plugin in queued.UnschedulablePlugins)
        {
            foreach (var (wanted, hint) in HintsOf(plugin))
            {
                if (wanted.Covers(change.Event) && SaysQueue(hint, queued, change))
                {
                    return true;
                }
            }
        }

        return false;
    }

    private ClusterEventWithHint[] HintsOf(string plugin) => _hints.GetValueOrDefault(plugin, s_anything);

    private static bool SaysQueue(QueueingHintFunction? hint, QueuedPodInfo queued, in ClusterChange change) =>
        Concerns(queued, change) && (hint is null || hint(queued.Pod, change) == QueueingHint.Queue);

    /// <summary>What a waiting pod changes about itself matters to itself only, and the room that it gives up to the others only.</summary>
    private static bool Concerns(QueuedPodInfo queued, in ClusterChange change) => change.Event switch
    {
        { Resource: EventResource.PendingPod } => change.NewPod is null || change.NewPod.Uid == queued.Pod.Uid,
        { Resource: EventResource.AssignedPod, Action: EventAction.Delete } => change.OldPod?.Uid != queued.Pod.Uid,
        _ => true,
    };

    private void RequeueLocked(QueuedPodInfo queued)
    {
        _unschedulable.Remove(queued.Pod.Uid);
        if (BackoffQueue.IsBackingOff(queued, _time.GetTimestamp()))
        {
            _backoff.Add(queued);
            ArmBackoffTimerLocked();
            if (queued.MayGoEarly)
            {
                WakeLocked();
            }
        }
        else
        {
            MoveToActiveLocked(queued);
        }
    }

    private void MoveToActiveLocked(QueuedPodInfo queued)
    {
        var status = _framework.RunPreEnqueue(queued.Pod);
        queued.Gated = !status.IsSuccess;
        if (queued.Gated)
        {
            queued.UnschedulablePlugins = new HashSet<string>(StringComparer.Ordinal) { status.Plugin };
            _unschedulable.Add(queued);
            return;
        }

        _unschedulable.Remove(queued.Pod.Uid);
        _active.Heap.Push(queued);
        WakeLocked();
    }

    private void WakeLocked()
    {
        _waiter?.TrySetResult();
        _waiter = null;
    }

    private QueuedPodInfo? TakeLocked(string uid) => _active.Heap.Remove(uid) ?? _backoff.Remove(uid) ?? _unschedulable.Remove(uid);

    private void NominateLocked(PodInfo pod)
    {
        // What this process decided is newer than what the pod's status says; the status counts after a take-over.
        if (pod.NominatedNodeName is { } node && _framework.Nominator.NodeOf(pod.Uid) is null)
        {
            _framework.Nominator.AddOrUpdate(pod, node);
        }
    }

    private void ArmBackoffTimerLocked()
    {
        if (_backoff.NextExpiry is not { } next)
        {
            return;
        }

        // Rounded up to whole milliseconds, so that the timer does not fire just before the pod is due.
        var wait = _time.GetElapsedTime(_time.GetTimestamp(), next);
        var due = wait <= TimeSpan.Zero ? TimeSpan.Zero : TimeSpan.FromMilliseconds(Math.Ceiling(wait.TotalMilliseconds));
        _backoffTimer.Change(due, Timeout.InfiniteTimeSpan);
    }
}
