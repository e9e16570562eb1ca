using System.Collections.Concurrent;
using Trireme.Ceph;

namespace Trireme.Volumes.Nodes;

/// <summary>Serializes the changes to each volume, so that a stalled volume delays no other.</summary>
internal sealed class VolumeLocks
{
    private readonly ConcurrentDictionary<VolumeHandle, Task> _holders = new();

    /// <summary>Runs work under the volume's lock. Cancellation ends only the wait for the lock.</summary>
    public async Task RunAsync(VolumeHandle volume, Func<Task> work, CancellationToken cancellationToken)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        while (_holders.GetOrAdd(volume, done.Task) is var holder && holder != done.Task)
        {
            await holder.WaitAsync(cancellationToken);
        }

        try
        {
            cancellationToken.ThrowIfCancellationRequested();
            await work();
        }
        finally
        {
            _holders.TryRemove(volume, out _);
            done.SetResult();
        }
    }
}
