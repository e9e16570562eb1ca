namespace Trireme.Cluster.Backups;

/// <summary>The memory of one transfer.</summary>
internal sealed record ChunkBuffers(MemoryStream Content, MemoryStream Scratch);

/// <summary>Runs a few transfers at once, which hides the latency of a distant target, and ends them in order.</summary>
/// <remarks>They reuse their buffers. New ones for each chunk pile up faster than a busy machine collects them.</remarks>
internal sealed class ChunkTransfers<T>(CancellationToken cancellationToken) : IAsyncDisposable
{
    private const int Limit = 3;

    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
    private readonly Queue<(Task<T> Task, ChunkBuffers Buffers)> _running = new();
    private ChunkBuffers? _free;

    public bool IsFull => _running.Count == Limit;

    public bool IsEmpty => _running.Count == 0;

    public void Start(Func<ChunkBuffers, CancellationToken, Task<T>> transfer)
    {
        var buffers = _free ?? new(new(), new());
        _free = null;
        _running.Enqueue((transfer(buffers, _stop.Token), buffers));
    }

    /// <summary>Awaits the oldest transfer. The next one that starts overwrites its buffers.</summary>
    public async Task<T> FinishAsync()
    {
        var (task, buffers) = _running.Dequeue();
        var result = await task;
        _free = buffers;
        return result;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running.Select(transfer => (Task)transfer.Task))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }
}
