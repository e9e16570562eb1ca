namespace Trireme.Cluster.Backups;

/// <summary>Runs a few transfers at once, which hides the latency of a distant target, and ends them in order.</summary>
internal sealed class ChunkTransfers<T>(ChunkBuffers buffers, CancellationToken cancellationToken) : IAsyncDisposable
{
    private const int Limit = 3;

    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
    private readonly Queue<(Task<T> Task, MemoryStream Buffer)> _running = new();
    private MemoryStream? _finished;

    public bool IsFull => _running.Count == Limit;

    public bool IsEmpty => _running.Count == 0;

    public void Start(Func<MemoryStream, CancellationToken, Task<T>> transfer)
    {
        Release();
        var buffer = buffers.Take();
        _running.Enqueue((transfer(buffer, _stop.Token), buffer));
    }

    /// <summary>Awaits the oldest transfer. Its buffer is valid until the next call.</summary>
    public async Task<T> FinishAsync()
    {
        Release();
        var (task, buffer) = _running.Dequeue();
        var result = await task;
        _finished = buffer;
        return result;
    }

    public async ValueTask DisposeAsync()
    {
        Release();
        await _stop.CancelAsync();
        await Task.WhenAll(_running.Select(transfer => (Task)transfer.Task))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    private void Release()
    {
        if (_finished is not null)
        {
            buffers.Return(_finished);
            _finished = null;
        }
    }
}
