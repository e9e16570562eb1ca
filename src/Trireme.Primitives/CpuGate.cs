namespace Trireme.Primitives;

/// <summary>Admits only a few callers for each pass of the thread pool through its queue.</summary>
/// <remarks>
/// The pool has no priorities, and a request waits in its queue a dozen times. Bulk work that waits here instead keeps
/// that queue short for everyone else. No seat is held during the work, so a slow client or webhook blocks nobody, and
/// an idle process admits callers as fast as they come.
/// </remarks>
public sealed class CpuGate(int seats)
{
    private readonly Lock _lock = new();
    private readonly Queue<TaskCompletionSource> _waiting = new();
    private int _free = seats;

    public int Waiting
    {
        get
        {
            lock (_lock)
            {
                return _waiting.Count;
            }
        }
    }

    /// <summary>Waits for the caller's turn, in order of arrival.</summary>
    public async Task EnterAsync()
    {
        await TakeSeatAsync();
        await Task.Yield();
        lock (_lock)
        {
            if (_waiting.TryDequeue(out var next))
            {
                next.SetResult();
            }
            else
            {
                _free++;
            }
        }
    }

    private Task TakeSeatAsync()
    {
        lock (_lock)
        {
            if (_free > 0)
            {
                _free--;
                return Task.CompletedTask;
            }

            var turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiting.Enqueue(turn);
            return turn.Task;
        }
    }
}
