namespace Trireme.Cluster.Snapshots;

/// <summary>Abandons an operation that makes no progress. One that is merely slow may take as long as it needs.</summary>
/// <remarks>The operation runs on another thread, because a system call on a dead mount cannot be cancelled.</remarks>
/// <param name="peer">What is being waited for, for the error message.</param>
/// <param name="timeout">The longest time without progress.</param>
/// <param name="time">Measures the timeout.</param>
internal sealed class StallGuard(string peer, TimeSpan timeout, TimeProvider time)
{
    /// <summary>For buckets and mounted directories.</summary>
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Runs an operation, which restarts the timeout by calling the action that it is given.</summary>
    /// <exception cref="StalledException">It made no progress in time.</exception>
    public async Task<T> RunAsync<T>(
        Func<Action, CancellationToken, Task<T>> operation,
        CancellationToken cancellationToken
    )
    {
        var stalled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var timer = time.CreateTimer(_ => stalled.TrySetResult(), null, timeout, Timeout.InfiniteTimeSpan);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var token = stop.Token;
        var running = Task.Run(() => operation(() => timer.Change(timeout, Timeout.InfiniteTimeSpan), token), token);
        await Task.WhenAny(running, stalled.Task.WaitAsync(token));
        if (running.IsCompleted)
        {
            return await running;
        }

        await stop.CancelAsync();
        cancellationToken.ThrowIfCancellationRequested();
        throw new StalledException($"{peer} did not respond for {timeout.TotalSeconds:0} s");
    }

    /// <summary>Runs a blocking call.</summary>
    public Task<T> CallAsync<T>(Func<T> call, CancellationToken cancellationToken) =>
        RunAsync((_, _) => Task.FromResult(call()), cancellationToken);

    /// <inheritdoc cref="CallAsync{T}"/>
    public Task CallAsync(Action call, CancellationToken cancellationToken) =>
        CallAsync(
            () =>
            {
                call();
                return true;
            },
            cancellationToken
        );
}

/// <summary>An operation was abandoned by a <see cref="StallGuard"/>.</summary>
internal sealed class StalledException(string message) : IOException(message);
