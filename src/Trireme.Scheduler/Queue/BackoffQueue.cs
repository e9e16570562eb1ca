using System.Diagnostics.CodeAnalysis;
using Trireme.Primitives;

namespace Trireme.Scheduler.Queue;

/// <summary>Pods that may be tried again when their back-off is over: 1 s after the first failure, doubling up to 10 s. Guarded by the queue's lock.</summary>
/// <param name="initial">The first back-off.</param>
/// <param name="max">The longest.</param>
/// <param name="compare">The order of those that may be taken early. A pod's place in it must not change while it is here.</param>
internal sealed class BackoffQueue(TimeSpan initial, TimeSpan max, Comparison<QueuedPodInfo> compare)
{
    private readonly PodHeap _heap = new(static (a, b) => a.BackoffExpiry.CompareTo(b.BackoffExpiry));
    private readonly SortedSet<QueuedPodInfo> _early = new(Comparer<QueuedPodInfo>.Create((a, b) => compare(a, b) is not 0 and var order ? order : string.CompareOrdinal(a.Pod.Uid, b.Pod.Uid)));

    public int Count => _heap.Count;

    /// <summary>When the first pod is due; null when none waits.</summary>
    public long? NextExpiry => _heap.Peek()?.BackoffExpiry;

    /// <summary>How long a pod waits after so many failures in a row.</summary>
    public TimeSpan Duration(int failures) => failures <= 0 ? TimeSpan.Zero : Backoff.Exponential(initial, max, failures - 1);

    public static bool IsBackingOff(QueuedPodInfo pod, long now) => pod.BackoffExpiry > now;

    public bool TryGet(string uid, [NotNullWhen(true)] out QueuedPodInfo? pod) => _heap.TryGet(uid, out pod);

    public void Add(QueuedPodInfo pod)
    {
        _heap.Push(pod);
        if (pod.MayGoEarly)
        {
            _early.Add(pod);
        }
    }

    public QueuedPodInfo? Remove(string uid)
    {
        var pod = _heap.Remove(uid);
        if (pod is not null)
        {
            _early.Remove(pod);
        }

        return pod;
    }

    /// <summary>Takes out the first of those that <see cref="QueuedPodInfo.MayGoEarly"/>; null when there is none.</summary>
    public QueuedPodInfo? TakeEarly() => _early.Min is { } pod ? Remove(pod.Pod.Uid) : null;

    /// <summary>Takes out the pods whose time has come.</summary>
    public IEnumerable<QueuedPodInfo> TakeExpired(long now)
    {
        while (_heap.Peek() is { } pod && pod.BackoffExpiry <= now)
        {
            yield return Remove(pod.Pod.Uid)!;
        }
    }
}
