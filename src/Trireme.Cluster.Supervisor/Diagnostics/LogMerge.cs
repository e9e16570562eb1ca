namespace Trireme.Cluster.Diagnostics;

/// <summary>Merges logs by time. Each log keeps its own order, even if its clock went backwards.</summary>
internal static class LogMerge
{
    /// <summary>Reads each log up to its next null, or its end.</summary>
    public static async IAsyncEnumerable<LogEntry> ByTimeAsync(IReadOnlyList<IAsyncEnumerator<LogEntry?>> logs)
    {
        var heads = await Task.WhenAll(logs.Select(log => NextAsync(log).AsTask()));
        while (heads.OfType<LogEntry>().MinBy(entry => entry.Time) is { } first)
        {
            yield return first;
            var index = Array.FindIndex(heads, head => ReferenceEquals(head, first));
            heads[index] = await NextAsync(logs[index]);
        }
    }

    public static async Task DisposeAllAsync(IEnumerable<IAsyncEnumerator<LogEntry?>> logs)
    {
        foreach (var log in logs)
        {
            await log.DisposeAsync();
        }
    }

    private static async ValueTask<LogEntry?> NextAsync(IAsyncEnumerator<LogEntry?> log) =>
        await log.MoveNextAsync() ? log.Current : null;
}
