using Microsoft.Extensions.Logging;
using Trireme.Component.Health;
using Trireme.Component.Metrics;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Health;

/// <summary>Asks the store for its newest revision again and again, so that <c>/readyz</c> knows the answer at once.</summary>
/// <remarks>A committed change shows a quorum too, so it postpones the next probe as a successful probe does.</remarks>
public sealed class StoreProbe(IRevisionedStore store, MetricsRegistry metrics, TimeProvider time, ILogger<StoreProbe> log)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(2);

    // A member can receive changes and still be unable to reach its leader.
    private static readonly TimeSpan s_longestInterval = TimeSpan.FromSeconds(5);

    // Timers round down to whole milliseconds, and may fire a little early.
    private static readonly TimeSpan s_shortestWait = TimeSpan.FromMilliseconds(10);

    private readonly Gauge _up = metrics.Gauge("trireme_store_up", "Whether the last linearizable datastore probe succeeded.").With();
    private volatile string? _failure = "the datastore has not been probed yet";

    /// <summary>Whether the store has a quorum, as of a second or two ago. Named as Kubernetes names it, whichever store it is.</summary>
    public HealthCheck Check => new("etcd", () => _failure);

    /// <summary>Time since a committed change arrived from the store; null when that is not known.</summary>
    public Func<TimeSpan>? SinceLastChange { get; init; }

    /// <summary>Called when the check has begun to fail.</summary>
    public Action? Failed { get; init; }

    /// <summary>Asks until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            await ProbeAsync(cancellationToken);
            try
            {
                await WaitUntilDueAsync(cancellationToken);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    private async Task WaitUntilDueAsync(CancellationToken cancellationToken)
    {
        var probedAt = time.GetTimestamp();
        await Polling.NextAsync(s_interval, time, cancellationToken);
        while (_failure is null && time.GetElapsedTime(probedAt) < s_longestInterval && s_interval - SinceLastChange?.Invoke() is { } left && left > s_shortestWait)
        {
            // Not on the shared tick: a hung member is replaced before the server turns unready only if the probe starts on time.
            await Task.Delay(left, time, cancellationToken);
        }
    }

    private async Task ProbeAsync(CancellationToken cancellationToken)
    {
        using var patience = new CancellationTokenSource(s_patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, cancellationToken);
        try
        {
            await store.CurrentRevisionAsync(either.Token);
            Report(null);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
        }
        catch (Exception e) when (e is StoreUnavailableException or OperationCanceledException)
        {
            Report(e is OperationCanceledException ? "the datastore probe timed out" : e.Message);
        }
        catch (Exception e)
        {
            // A probe that ended would leave its last answer standing.
            log.LogError(e, "Failed to probe the datastore");
            Report(e.Message);
        }
    }

    private void Report(string? failure)
    {
        if (failure is null && _failure is not null)
        {
            log.LogInformation("The datastore is available");
        }
        else if (failure is not null && _failure is null)
        {
            log.LogWarning("The datastore is unavailable, serving reads from the cache: {Cause}", failure);
        }

        var wasWorking = Interlocked.Exchange(ref _failure, failure) is null;
        if (wasWorking && failure is not null)
        {
            Failed?.Invoke();
        }

        _up.Set(failure is null ? 1 : 0);
    }
}
