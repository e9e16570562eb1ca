using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Diagnostics;

/// <summary>A machine and how its logs are read; see <see cref="MachineLogs.ReadAsync"/>.</summary>
public sealed record LogSource(string Machine, Func<LogQuery, CancellationToken, IAsyncEnumerable<LogEntry?>> Read);

/// <summary>Prints the logs of several machines as one. A machine that fails does not stop the others.</summary>
public sealed class ClusterLogs(Action<LogEntry> print, Action<string> warn, TimeProvider time)
{
    private static readonly TimeSpan s_reconnectDelay = TimeSpan.FromSeconds(2);

    private readonly Lock _output = new();
    private bool _isComplete = true;

    /// <summary>Returns whether every machine could be read.</summary>
    public async Task<bool> RunAsync(
        IEnumerable<LogSource> sources,
        LogQuery query,
        CancellationToken cancellationToken
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var logs = sources.Select(source => ReadAsync(source, query, stop.Token)).ToList();
        try
        {
            var existing = LogMerge.ByTimeAsync(logs);
            var last = new Queue<LogEntry>();
            await foreach (var entry in existing)
            {
                last.Enqueue(entry);
                if (query.Tail is null)
                {
                    print(last.Dequeue());
                }
                else if (last.Count > query.Tail)
                {
                    last.Dequeue();
                }
            }

            last.ToList().ForEach(print);
            await Loops.RunTogetherAsync(cancellationToken, logs.Select(Follower));
            return _isComplete;
        }
        finally
        {
            await LogMerge.DisposeAllAsync(logs);
        }

        Func<CancellationToken, Task> Follower(IAsyncEnumerator<LogEntry?> log) =>
            async ending =>
            {
                await using var registration = ending.Register(stop.Cancel);
                while (await log.MoveNextAsync())
                {
                    if (log.Current is { } entry)
                    {
                        lock (_output)
                        {
                            print(entry);
                        }
                    }
                }
            };
    }

    private async IAsyncEnumerator<LogEntry?> ReadAsync(
        LogSource source,
        LogQuery query,
        CancellationToken cancellationToken
    )
    {
        var started = time.GetUtcNow();
        DateTimeOffset? newest = null;
        var hasWarned = false;
        while (true)
        {
            await using var log = source.Read(query, cancellationToken).GetAsyncEnumerator(cancellationToken);
            while (await TryMoveAsync(log))
            {
                hasWarned = false;
                if (log.Current is { } entry && (newest is null || entry.Time > newest))
                {
                    newest = entry.Time;
                }

                yield return log.Current;
            }

            if (!query.Follow)
            {
                yield break;
            }

            yield return null;
            await Task.Delay(s_reconnectDelay, time, cancellationToken);
            query = query with { Since = newest?.AddTicks(1) ?? started, Tail = null };
        }

        async ValueTask<bool> TryMoveAsync(IAsyncEnumerator<LogEntry?> entries)
        {
            try
            {
                return await entries.MoveNextAsync();
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                if (!hasWarned)
                {
                    warn($"Cannot read the logs of {source.Machine}: {error.Message}");
                }

                hasWarned = true;
                _isComplete = false;
                return false;
            }
        }
    }
}
