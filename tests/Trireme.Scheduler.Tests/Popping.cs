using Trireme.Scheduler.Queue;

namespace Trireme.Scheduler.Tests;

/// <summary>Takes pods out of the queue by the scheduler's own way, without waiting.</summary>
internal static class Popping
{
    /// <summary>The next pod; null when the scheduler would have to wait for one.</summary>
    public static QueuedPodInfo? TryPop(this SchedulingQueue queue)
    {
        var pop = queue.PopAsync(new CancellationToken(canceled: true)).AsTask();
        return pop.IsCanceled ? null : pop.GetAwaiter().GetResult();
    }
}
