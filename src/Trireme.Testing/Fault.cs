namespace Trireme.Testing;

/// <summary>A fault that is in force until it is disposed, or has hit as often as it was to. Thread-safe.</summary>
public sealed class Fault : IAsyncDisposable
{
    private readonly TaskCompletionSource _hit = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _lock = new();
    private readonly int _times;
    private int _hits;

    internal Fault(int times)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(times, 1);
        _times = times;
    }

    /// <summary>How many requests it has hit. A test that finds none here has proved nothing.</summary>
    public int Hits => Volatile.Read(ref _hits);

    /// <summary>Completes at the first hit; is cancelled when the fault ends without one.</summary>
    public Task FirstHit => _hit.Task;

    internal Task Ended => _ended.Task;

    /// <summary>What takes it back, begun by <see cref="Ended"/>.</summary>
    internal Task Undone { get; set; } = Task.CompletedTask;

    /// <summary>Ends it. Requests that it holds go on.</summary>
    public async ValueTask DisposeAsync()
    {
        lock (_lock)
        {
            _ended.TrySetResult();
            _hit.TrySetCanceled();
        }

        await Undone;
    }

    internal bool TryHit()
    {
        lock (_lock)
        {
            if (Ended.IsCompleted || _hits == _times)
            {
                return false;
            }

            Volatile.Write(ref _hits, _hits + 1);
            _hit.TrySetResult();
            return true;
        }
    }
}
