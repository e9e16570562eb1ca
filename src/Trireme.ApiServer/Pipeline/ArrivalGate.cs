namespace Trireme.ApiServer.Pipeline;

/// <summary>Starts a limited number of new requests for each pass of the thread pool through its queue.</summary>
/// <remarks>
/// Kestrel queues every HTTP/2 stream as soon as it has read it, and flow control sees a request only after it has been
/// authenticated. Thousands of them make each pass take seconds, and an etcd call needs several passes. The backlog
/// waits here instead. Connections take turns, so a Lease renewal or a probe does not wait for another client's backlog.
/// </remarks>
/// <param name="perPass">How many requests may start in one pass.</param>
/// <param name="afterPass">Runs an action after the work that is queued now. It must not run it inline.</param>
internal sealed class ArrivalGate(int perPass, Action<Action> afterPass)
{
    private readonly Lock _lock = new();

    // Both hold exactly the connections that have waiting requests.
    private readonly Dictionary<string, Queue<TaskCompletionSource>> _waiting = new(StringComparer.Ordinal);
    private readonly Queue<string> _turns = new();

    // A call of BeginPass is pending exactly while this equals perPass. Requests wait only then.
    private int _started;

    public ArrivalGate()
        : this(8 * Environment.ProcessorCount, QueueOnThreadPool) { }

    public int Waiting
    {
        get
        {
            lock (_lock)
            {
                return _waiting.Values.Sum(requests => requests.Count);
            }
        }
    }

    /// <summary>Waits for a request's turn. Completes synchronously while the pass has room.</summary>
    public Task EnterAsync(string connection)
    {
        lock (_lock)
        {
            if (_started < perPass)
            {
                CountStart();
                return Task.CompletedTask;
            }

            if (!_waiting.TryGetValue(connection, out var requests))
            {
                _waiting[connection] = requests = new Queue<TaskCompletionSource>();
                _turns.Enqueue(connection);
            }

            var turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            requests.Enqueue(turn);
            return turn.Task;
        }
    }

    private static void QueueOnThreadPool(Action action) =>
        ThreadPool.UnsafeQueueUserWorkItem(static run => run(), action, preferLocal: false);

    private void BeginPass()
    {
        lock (_lock)
        {
            _started = 0;
            while (_started < perPass && _turns.TryDequeue(out var connection))
            {
                var requests = _waiting[connection];
                requests.Dequeue().SetResult();
                if (requests.Count > 0)
                {
                    _turns.Enqueue(connection);
                }
                else
                {
                    _waiting.Remove(connection);
                }

                CountStart();
            }
        }
    }

    private void CountStart()
    {
        if (++_started == perPass)
        {
            afterPass(BeginPass);
        }
    }
}
