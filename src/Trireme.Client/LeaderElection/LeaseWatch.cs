using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Primitives;

namespace Trireme.Client.LeaderElection;

/// <summary>Why a candidate stopped following a Lease.</summary>
internal enum WatchOutcome
{
    /// <summary>The Lease changed in a way that the candidate must act on.</summary>
    Changed,

    /// <summary>No renewal came in time, or the watch failed. Only a read can tell what holds now.</summary>
    Lost,
}

/// <summary>Shows a standby candidate the leader's renewals, so that it need not poll for them.</summary>
internal sealed class LeaseWatch(IApiClient client, LeaderElectionOptions options, ILogger logger, TimeProvider time)
{
    // An API server of an older release may not grant the right yet.
    private static readonly TimeSpan s_retryAfterRefusal = TimeSpan.FromMinutes(10);

    private long? _refusedAt;

    /// <summary>Follows the Lease for as long as its holder renews it.</summary>
    /// <param name="known">The last version that the candidate read.</param>
    /// <param name="maxSilence">How long the Lease may stay unchanged.</param>
    /// <param name="isRenewal">Gets each version, and says whether to go on.</param>
    /// <param name="cancellationToken">Ends the watch as <see cref="WatchOutcome.Lost"/>.</param>
    public async Task<WatchOutcome> FollowAsync(
        Lease known,
        TimeSpan maxSilence,
        Func<Lease, bool> isRenewal,
        CancellationToken cancellationToken
    )
    {
        if (_refusedAt is { } refused && time.GetElapsedTime(refused) < s_retryAfterRefusal)
        {
            return WatchOutcome.Lost;
        }

        var changedAt = time.GetTimestamp();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var reading = ReadAsync(known, Observe, stop.Token);

        // The timer is set again only when it fires, as each change of it wakes another thread. A delay of less
        // than a millisecond would return at once, and spin.
        var remaining = maxSilence;
        while (remaining.TotalMilliseconds >= 1 && !reading.IsCompleted && !stop.IsCancellationRequested)
        {
            await Task.WhenAny(reading, Task.Delay(remaining, time, stop.Token));
            remaining = maxSilence - time.GetElapsedTime(Volatile.Read(ref changedAt));
        }

        await stop.CancelAsync();
        return await reading;

        bool Observe(Lease lease)
        {
            Volatile.Write(ref changedAt, time.GetTimestamp());
            return isRenewal(lease);
        }
    }

    private async Task<WatchOutcome> ReadAsync(
        Lease known,
        Func<Lease, bool> isRenewal,
        CancellationToken cancellationToken
    )
    {
        var selection = new ListOptions
        {
            FieldSelector = $"metadata.name={options.Name}",
            ResourceVersion = known.Metadata.ResourceVersion,
        };
        try
        {
            await foreach (
                var (type, lease) in client.WatchAsync<Lease>(options.Namespace, selection, cancellationToken)
            )
            {
                if (type == WatchEventType.Deleted || (type != WatchEventType.Bookmark && !isRenewal(lease)))
                {
                    return WatchOutcome.Changed;
                }
            }
        }
        catch (ApiException error) when (error.Code == HttpStatusCode.Forbidden)
        {
            logger.LogInformation("Lease {Lease} may not be watched, polling it", options.Name);
            _refusedAt = time.GetTimestamp();
        }
        catch (Exception error) when (error is OperationCanceledException or JsonException || ExpectedFailure.Is(error))
        {
            logger.LogDebug("Watch of Lease {Lease} ended: {Reason}", options.Name, error.Message);
        }

        return WatchOutcome.Lost;
    }
}
