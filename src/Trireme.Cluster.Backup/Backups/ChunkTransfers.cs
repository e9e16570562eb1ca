namespace Trireme.Cluster.Backups;

/// <summary>Runs several transfers at once, which hides the latency of a distant target, and ends them in order.</summary>
internal sealed class ChunkTransfers<T>(ChunkBuffers buffers, CancellationToken cancellationToken) : IAsyncDisposable
{
    private const int Limit = 12;

    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
    private readonly Queue<(Task<T> Task, ChunkBuffer Buffer)> _running = new();
    private ChunkBuffer? _finished;

    /// <summary>Finish transfers for as long as this holds, before starting one.</summary>
    public bool IsFull => _running.Count >= Limit || (!IsEmpty && buffers.IsExhausted);

    public bool IsEmpty => _running.Count == 0;

    /// <param name="maxLength">Of the chunk's content.</param>
    /// <param name="transfer">Gets a buffer for the chunk.</param>
    public void Start(int maxLength, Func<MemoryStream, CancellationToken, Task<T>> transfer)
    {
        Release();
        var buffer = buffers.Take(maxLength);
        _running.Enqueue((transfer(buffer.OpenStream(), _stop.Token), buffer));
    }

    /// <summary>Awaits the oldest transfer. Its buffer is valid until the next call.</summary>
    public async Task<T> FinishAsync()
    {
        Release();
        var result = await _running.Peek().Task;
        _finished = _running.Dequeue().Buffer;
        return result;
    }

    public async ValueTask DisposeAsync()
    {
        Release();
        await _stop.CancelAsync();
        await Task.WhenAll(_running.Select(transfer => (Task)transfer.Task))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (_running.TryDequeue(out var abandoned))
        {
            abandoned.Buffer.Dispose();
        }

        _stop.Dispose();
    }

    private void Release()
    {
        _finished?.Recycle();
        _finished = null;
    }
}
