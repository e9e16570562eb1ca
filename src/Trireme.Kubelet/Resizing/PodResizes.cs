using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Kubelet.Admission;
using Trireme.Kubelet.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Resizing;

/// <summary>Leads the pods of this node from the resources that they have to those that they wish (KEP-1287), and says how far each has come.</summary>
/// <remarks>
/// A wish is granted as a whole or waits. What waits is tried again when room may have come, in one order for all: those that give before those that take, then by
/// priority, quality of service and age. So a pod's own worker must not try on its own each time it comes by.
/// </remarks>
internal sealed class PodResizes(PodAdmission admission, Allocations allocations, IEventRecorder events, TimeProvider time)
{
    /// <summary>In case that room has come unheard.</summary>
    private static readonly TimeSpan s_retryPeriod = TimeSpan.FromMinutes(3);

    // Guards the resizes; taken before that of admission.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, PodResize> _resizes = new(StringComparer.Ordinal);
    private long _lastTry = time.GetTimestamp();

    /// <summary>Called with the uid of a pod whose resize has changed while another pod was worked on.</summary>
    public Action<string>? Changed { get; set; }

    /// <inheritdoc cref="Allocations.Of"/>
    public Pod AllocatedOf(Pod pod) => allocations.Of(pod);

    /// <summary>The pod with the resources that it has by now: what it wishes, if there is room.</summary>
    public Pod Allocate(Pod pod)
    {
        lock (_lock)
        {
            if (!_resizes.TryGetValue(pod.Uid(), out var resize))
            {
                _resizes[pod.Uid()] = resize = PodResize.Of(pod);
            }

            if (ReferenceEquals(allocations.Of(pod), pod))
            {
                (resize.Wish, resize.Refusal, resize.Since) = (null, null, null);
                return pod;
            }

            var isNew = resize.Wish?.Metadata.Generation != pod.Metadata.Generation;
            resize.Since ??= time.GetUtcNow();
            resize.Wish = pod;
            if (isNew || time.GetElapsedTime(_lastTry) >= s_retryPeriod)
            {
                RetryLocked(pod.Uid());
            }

            return allocations.Of(pod);
        }
    }

    /// <summary>Tries again what waits: a pod has ended, or gone.</summary>
    public void Retry()
    {
        lock (_lock)
        {
            RetryLocked(null);
        }
    }

    /// <summary>Looks whether a pod runs with what it was given.</summary>
    /// <param name="pod">The pod with the resources that it has.</param>
    /// <param name="runtime">The pod at the runtime.</param>
    /// <param name="error">Why it was not resized; null when nothing stood in the way.</param>
    public void Observe(Pod pod, PodRuntimeStatus runtime, string? error)
    {
        var isDone = pod.AllContainers().Select(c => (Spec: c, Running: runtime.Active(c.Name!))).Where(c => c.Running is { IsRunning: true })
            .All(c => ActualResources.AreApplied(c.Spec, c.Running!) && !ActualResources.NeedRestart(c.Spec, c.Running!));
        lock (_lock)
        {
            if (!_resizes.TryGetValue(pod.Uid(), out var resize) || (resize.Progress is null && isDone && error is null))
            {
                return;
            }

            // Of a process that ended in between nothing but the difference is left.
            var before = resize.Progress ?? new PodResize.Step(pod.Metadata.Generation, null);
            resize.Progress = isDone && error is null ? null : before with { Error = error };
            if (resize.Progress is null)
            {
                events.Event(pod, "Normal", "ResizeCompleted", ResizeMessage.Of("Pod resize completed", pod, before.Generation));
            }
            else if (error is not null && before.Error is null)
            {
                events.Event(pod, "Warning", "ResizeError", ResizeMessage.Of("Pod resize error", pod, before.Generation, error));
            }
        }
    }

    /// <summary>Whether a pod has been given resources with which it does not run yet.</summary>
    public bool IsInProgress(string uid)
    {
        lock (_lock)
        {
            return _resizes.GetValueOrDefault(uid)?.Progress is not null;
        }
    }

    /// <summary>The conditions PodResizePending and PodResizeInProgress, as far as they hold.</summary>
    public IReadOnlyList<PodCondition> ConditionsOf(string uid)
    {
        lock (_lock)
        {
            return _resizes.GetValueOrDefault(uid)?.Conditions() ?? [];
        }
    }

    public void Forget(string uid)
    {
        lock (_lock)
        {
            _resizes.Remove(uid);
        }
    }

    private void RetryLocked(string? caller)
    {
        _lastTry = time.GetTimestamp();
        foreach (var (uid, resize) in _resizes.Where(r => r.Value.Wish is not null)
            .OrderBy(r => Grows(r.Value.Wish!))
            .ThenByDescending(r => r.Value.Wish!.Spec?.Priority ?? 0)
            .ThenByDescending(r => PodResources.QosClass(r.Value.Wish!.Spec) == PodQOSClass.Guaranteed)
            .ThenBy(r => r.Value.Since).ToList())
        {
            var wish = resize.Wish!;
            var refusal = admission.Resize(wish);
            if (refusal is null)
            {
                (resize.Wish, resize.Refusal, resize.Since) = (null, null, null);
                resize.Progress = new PodResize.Step(wish.Metadata.Generation, null);
                events.Event(wish, "Normal", "ResizeStarted", ResizeMessage.Of("Pod resize started", wish, wish.Metadata.Generation));
            }
            else if (resize.Refusal == new PodResize.No(refusal.Value, wish.Metadata.Generation))
            {
                continue;
            }
            else
            {
                resize.Refusal = new PodResize.No(refusal.Value, wish.Metadata.Generation);
                var reason = refusal.Value.Reason;
                events.Event(wish, "Warning", "Resize" + reason, ResizeMessage.Of($"Pod resize {reason}", wish, wish.Metadata.Generation, refusal.Value.Message));
            }

            if (uid != caller)
            {
                Changed?.Invoke(uid);
            }
        }
    }

    private bool Grows(Pod wish)
    {
        var given = allocations.Of(wish);
        return new[] { ResourceName.Cpu, ResourceName.Memory }.Any(r =>
            PodResources.Requested(wish.Spec, r) > PodResources.Requested(given.Spec, r));
    }
}
