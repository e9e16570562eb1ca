using System.Net.Sockets;

namespace Trireme.Ingress.Http1;

/// <summary>The idle connections to one backend. Its timer runs only while there are any. Thread-safe.</summary>
/// <param name="connect">Opens a connection, within a timeout of its own.</param>
/// <param name="time">The clock of the idle timeout.</param>
internal sealed class ConnectionPool(Func<CancellationToken, ValueTask<NetworkStream>> connect, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly List<BackendConnection> _idle = [];
    private readonly LinkedList<TaskCompletionSource<BackendConnection>> _waiting = [];
    private ITimer? _sweep;

    /// <summary>Apache, Node.js and Uvicorn close idle connections after 5 s, which fails a request on its way.</summary>
    public static TimeSpan IdleTimeout { get; } = TimeSpan.FromSeconds(3);

    /// <summary>Opens a connection even if there are idle ones.</summary>
    public async ValueTask<BackendConnection> OpenAsync(CancellationToken cancellationToken) =>
        new(await connect(cancellationToken), this);

    /// <summary>Takes the most recently used connection, so that spare ones expire.</summary>
    public ValueTask<BackendConnection> TakeAsync(CancellationToken cancellationToken)
    {
        LinkedListNode<TaskCompletionSource<BackendConnection>> waiter;
        lock (_lock)
        {
            if (_idle is [.., var connection])
            {
                _idle.RemoveAt(_idle.Count - 1);
                return new(connection);
            }

            waiter = _waiting.AddLast(
                new TaskCompletionSource<BackendConnection>(TaskCreationOptions.RunContinuationsAsynchronously)
            );
        }

        return WaitAsync(waiter, cancellationToken);
    }

    public void Return(BackendConnection connection)
    {
        connection.ReturnedAt = time.GetTimestamp();
        lock (_lock)
        {
            // A backend with a full accept queue still serves its open connections.
            for (var waiter = _waiting.First; waiter is not null; waiter = waiter.Next)
            {
                if (waiter.Value.TrySetResult(connection))
                {
                    return;
                }
            }

            _idle.Add(connection);
            _sweep ??= time.CreateTimer(_ => Sweep(), null, IdleTimeout / 4, IdleTimeout / 4);
        }
    }

    private async ValueTask<BackendConnection> WaitAsync(
        LinkedListNode<TaskCompletionSource<BackendConnection>> waiter,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await using var registration = cancellationToken.Register(() =>
                waiter.Value.TrySetCanceled(cancellationToken)
            );
            _ = ConnectAsync(waiter.Value);
            return await waiter.Value.Task;
        }
        finally
        {
            lock (_lock)
            {
                _waiting.Remove(waiter);
            }
        }
    }

    // The attempt outlives an impatient request, because its result also tells whether the backend is healthy.
    private async Task ConnectAsync(TaskCompletionSource<BackendConnection> waiter)
    {
        try
        {
            var connection = new BackendConnection(await connect(CancellationToken.None), this);
            if (!waiter.TrySetResult(connection))
            {
                Return(connection);
            }
        }
        catch (Exception e)
        {
            waiter.TrySetException(e);
        }
    }

    private void Sweep()
    {
        HashSet<BackendConnection> stale;
        lock (_lock)
        {
            stale = [.. _idle.Where(IsStale)];
            _idle.RemoveAll(stale.Contains);
            if (_idle.Count == 0)
            {
                _sweep?.Dispose();
                _sweep = null;
            }
        }

        foreach (var connection in stale)
        {
            connection.Dispose();
        }
    }

    private bool IsStale(BackendConnection connection)
    {
        try
        {
            return time.GetElapsedTime(connection.ReturnedAt.GetValueOrDefault()) >= IdleTimeout
                || connection.Stream.Socket.Poll(0, SelectMode.SelectRead);
        }
        catch (SocketException)
        {
            return true;
        }
    }
}
