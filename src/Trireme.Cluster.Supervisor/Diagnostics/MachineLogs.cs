using System.Runtime.CompilerServices;
using Trireme.Component.Logging;

namespace Trireme.Cluster.Diagnostics;

/// <summary>The logs on a machine's disk. Reading them needs no running component.</summary>
/// <param name="directory">The data directory.</param>
/// <param name="machine">The machine's name.</param>
/// <param name="unit">The supervisor's systemd unit; null without one.</param>
/// <param name="time">Paces following.</param>
public sealed class MachineLogs(MachineDirectory directory, string machine, string? unit, TimeProvider time)
{
    private const string Supervisor = "supervisor";
    private const int LinesPerTurn = 256;

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(500);

    public string Machine => machine;

    /// <summary>The components that have a log.</summary>
    public IReadOnlyList<string> Components()
    {
        var files = Directory.Exists(directory.Logs) ? Directory.GetFiles(directory.Logs, "*.log") : [];
        var names = files.Select(file => Path.GetFileNameWithoutExtension(file));
        return [.. names.Union(unit is null ? [] : [Supervisor]).Order(StringComparer.Ordinal)];
    }

    /// <summary>The lines in order of time. A null says that all lines written so far have been read.</summary>
    public async IAsyncEnumerable<LogEntry?> ReadAsync(
        LogQuery query,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var files = new Dictionary<string, LogFileReader>();
        var journal =
            unit is not null && query.Includes(Supervisor) ? new JournalReader(["--unit", unit], query) : null;

        // A log that appears later is new from its first line.
        for (var tail = query.Tail; ; tail = null)
        {
            foreach (var component in Components().Where(query.Includes))
            {
                files.TryAdd(component, new LogFileReader(directory.LogOf(component), tail, query.Follow));
            }

            var logs = files.Select(file => EntriesAsync(file.Key, file.Value.ReadNew())).ToList();
            try
            {
                logs.Add(
                    EntriesAsync(Supervisor, journal is null ? [] : await journal.ReadNewAsync(cancellationToken))
                );
            }
            catch (IOException error)
            {
                logs.Add(EntriesAsync(Supervisor, [(time.GetUtcNow(), $"Cannot read the journal: {error.Message}")]));
                journal = null;
            }

            try
            {
                await foreach (var entry in LogMerge.ByTimeAsync(logs))
                {
                    yield return entry;
                }
            }
            finally
            {
                await LogMerge.DisposeAllAsync(logs);
            }

            yield return null;
            if (!query.Follow)
            {
                yield break;
            }

            await Task.Delay(s_pollInterval, time, cancellationToken);
        }

        async IAsyncEnumerator<LogEntry?> EntriesAsync(string name, IEnumerable<(DateTimeOffset, string)> lines)
        {
            var count = 0;
            foreach (var (written, line) in lines)
            {
                if (++count % LinesPerTurn == 0)
                {
                    // The supervisor's heartbeats share these threads.
                    await Task.Yield();
                    cancellationToken.ThrowIfCancellationRequested();
                }

                // Ceph follows every line with an empty one.
                if (line.Length > 0 && (query.Since is null || written >= query.Since))
                {
                    yield return new LogEntry(written.ToUniversalTime(), machine, name, line);
                }
            }
        }
    }
}
