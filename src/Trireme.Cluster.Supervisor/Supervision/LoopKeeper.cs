using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Supervision.Processes;

namespace Trireme.Cluster.Supervision;

/// <summary>Runs the supervisor's loops: one that fails is started again, for no single fault may take a part of the machine away for good.</summary>
internal sealed class LoopKeeper(TimeProvider time, ILogger logger)
{
    // Longer than the longest back-off: a loop that fails again and again never drops out of the list.
    private static readonly TimeSpan s_memory = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<string, (long When, string Reason)> _faults = new();

    /// <summary>Loops that failed just now and why, for people.</summary>
    public IReadOnlyList<string> Faults =>
    [
        .. _faults.Where(f => time.GetElapsedTime(f.Value.When) < s_memory).OrderBy(f => f.Key, StringComparer.Ordinal).Select(f => $"{f.Key}: {f.Value.Reason}"),
    ];

    /// <summary>Runs a loop until cancelled.</summary>
    /// <param name="what">What it does, for people.</param>
    /// <param name="run">The loop; it has no reason to end before it is cancelled.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task KeepAsync(string what, Func<CancellationToken, Task> run, CancellationToken cancellationToken)
    {
        var backoff = new RestartBackoff();
        while (!cancellationToken.IsCancellationRequested)
        {
            var started = time.GetTimestamp();
            try
            {
                await run(cancellationToken);
                if (cancellationToken.IsCancellationRequested)
                {
                    return;
                }

                Report(what, "it exited unexpectedly", null);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e)
            {
                Report(what, e.Message, e);
            }

            await Task.Delay(backoff.Next(time.GetElapsedTime(started)), time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private void Report(string what, string reason, Exception? exception)
    {
        _faults[what] = (time.GetTimestamp(), reason);
        logger.LogError(exception, "Supervisor loop '{Loop}' failed and will restart", what);
    }
}
