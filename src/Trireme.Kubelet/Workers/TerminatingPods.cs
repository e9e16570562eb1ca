using System.Collections.Concurrent;
using System.Threading.Channels;

namespace Trireme.Kubelet.Workers;

/// <summary>Lets a worker report changes of its pod while it waits for the containers to stop.</summary>
internal sealed class TerminatingPods
{
    private readonly ConcurrentDictionary<string, Channel<bool>> _changes = new();

    public void Notify(string podUid) => _changes.GetValueOrDefault(podUid)?.Writer.TryWrite(true);

    /// <summary>Awaits <paramref name="stopping"/>. No refresh outlasts it and overwrites the final status.</summary>
    public async Task FollowAsync(string podUid, Task stopping, Func<Task> refresh)
    {
        var changes = _changes[podUid] = Channel.CreateBounded<bool>(1);
        try
        {
            // The first round covers a change between the caller's last status and now.
            while (!stopping.IsCompleted)
            {
                await refresh();
                await Task.WhenAny(stopping, changes.Reader.ReadAsync(CancellationToken.None).AsTask());
            }
        }
        finally
        {
            _changes.TryRemove(podUid, out _);
            await stopping;
        }
    }
}
