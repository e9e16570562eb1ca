using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Images;

namespace Trireme.Kubelet.Eviction;

/// <summary>Frees what the node's disk holds for nobody, so that no pod has to go for it.</summary>
/// <param name="containers">Removes containers.</param>
/// <param name="images">Removes images.</param>
/// <param name="hasEnded">Whether a pod, by uid, has ended.</param>
internal sealed class DiskReclaimer(ContainerGarbageCollector containers, ImageGarbageCollector images, Func<string, bool> hasEnded)
{
    /// <summary>Has the disk budget delete what is less important than pods.</summary>
    public Func<CancellationToken, Task> MakeRoomAsync { get; init; } = _ => Task.CompletedTask;

    /// <summary>Removes the containers of pods that have ended, then all unused images.</summary>
    public async Task ReclaimAsync(Func<Task<bool>> isRelieved, CancellationToken cancellationToken)
    {
        // What an ended pod has written stays on the disk as long as its containers do: the next pod would be evicted for it.
        await containers.CollectAsync(cancellationToken, hasEnded);
        await images.RemoveUnusedAsync(isRelieved, cancellationToken);
    }
}
