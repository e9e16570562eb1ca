using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>Repeats a read while its target is away, so that a restore continues where it was.</summary>
/// <param name="time">Measures the outage.</param>
/// <param name="report">Told when the waiting begins.</param>
public sealed class TargetRetry(TimeProvider time, Action<string> report)
{
    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan s_delay = TimeSpan.FromSeconds(5);

    private int _waiting;

    /// <summary>Whether the target gave no answer. A refusal is an answer, and so is damaged content.</summary>
    public static bool IsOutage(Exception error) =>
        error
            is (IOException and not FileNotFoundException)
                or HttpRequestException
                or SnapshotException { IsDamage: false, InnerException: IOException };

    public async Task<T> RunAsync<T>(Func<Task<T>> read, CancellationToken cancellationToken)
    {
        long? since = null;
        try
        {
            while (true)
            {
                try
                {
                    return await read();
                }
                catch (Exception error) when (ExpectedFailure.Is(error) && IsOutage(error) && !HasExpired(since))
                {
                    if (since is null && Interlocked.Increment(ref _waiting) == 1)
                    {
                        report($"{error.Message.TrimEnd('.')}. Retrying for up to {s_limit.TotalMinutes} minutes");
                    }

                    since ??= time.GetTimestamp();
                }

                await Task.Delay(s_delay, time, cancellationToken);
            }
        }
        finally
        {
            Interlocked.Add(ref _waiting, since is null ? 0 : -1);
        }
    }

    private bool HasExpired(long? since) => since is { } start && time.GetElapsedTime(start) > s_limit;
}
