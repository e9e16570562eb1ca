namespace Trireme.Cluster.StorageSetup;

/// <summary>Waits for the storage agents, through API outages, and says what it is waiting for.</summary>
internal sealed class StorageWait(TimeProvider time, Action<string> say, TimeSpan timeout)
{
    /// <summary>Polls until <paramref name="pending"/> returns null.</summary>
    /// <exception cref="PhaseException">The time is up.</exception>
    public async Task UntilAsync(Func<Task<string?>> pending, CancellationToken cancellationToken)
    {
        if (await TryUntilAsync(pending, cancellationToken) is { } reason)
        {
            throw new PhaseException($"Timed out: {reason}. The cluster keeps trying; see 'trireme storage status'");
        }
    }

    /// <summary>Repeats an idempotent action while the API fails it temporarily.</summary>
    public async Task RetryAsync(Func<Task> action, CancellationToken cancellationToken)
    {
        if (await TryUntilAsync(AttemptAsync, cancellationToken) is { } reason)
        {
            throw new PhaseException($"Timed out: {reason}");
        }

        async Task<string?> AttemptAsync()
        {
            await action();
            return null;
        }
    }

    /// <returns>What is still pending when the time is up, or null.</returns>
    public async Task<string?> TryUntilAsync(Func<Task<string?>> pending, CancellationToken cancellationToken)
    {
        try
        {
            var wait = new ReadinessWait(time, say, timeout);
            return await wait.ReadAsync(_ => pending(), reason => reason, cancellationToken);
        }
        catch (Exception error) when (ReadinessWait.DescribeOutage(error) is { } outage)
        {
            return outage;
        }
    }
}
