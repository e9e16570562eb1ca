namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>Lets the work on one volume happen one at a time and in order, as drivers expect, and that on different volumes side by side.</summary>
internal sealed class Turns : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Task> _last = new(StringComparer.Ordinal);

    /// <summary>Does some work when all before it on this volume has ended.</summary>
    /// <param name="volume">Whose turn.</param>
    /// <param name="work">Its token ends with the kubelet only. A call that was given up could take effect after the one that is to undo it.</param>
    /// <param name="cancellationToken">Ends the waiting; work that has begun goes on.</param>
    public Task TakeAsync(string volume, Func<CancellationToken, Task> work, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            var before = _last.GetValueOrDefault(volume) ?? Task.CompletedTask;
            var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _last[volume] = ended.Task;
            return Task.Run(() => RunAsync(before, ended), CancellationToken.None).WaitAsync(cancellationToken);
        }

        async Task RunAsync(Task before, TaskCompletionSource ended)
        {
            try
            {
                await before;
                cancellationToken.ThrowIfCancellationRequested();
                await work(_stop.Token);
            }
            finally
            {
                lock (_lock)
                {
                    if (_last[volume] == ended.Task)
                    {
                        _last.Remove(volume);
                    }
                }

                ended.SetResult();
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        Task[] open;
        lock (_lock)
        {
            open = [.. _last.Values];
        }

        await Task.WhenAll(open);
    }
}
