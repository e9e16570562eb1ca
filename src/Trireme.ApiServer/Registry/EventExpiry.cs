using System.Globalization;
using Microsoft.Extensions.Logging;
using Trireme.Api.Documents;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry;

/// <summary>Deletes Events an hour after they last changed. Etcd could do it by leases; this way every store can, and a write stays one write.</summary>
/// <remarks>Every server does it; a deletion demands the version that was seen, so several servers do not get into each other's way.</remarks>
internal sealed class EventExpiry(
    IRevisionedStore store, IResourceReader reader, ResourceRegistryOptions options, TimeProvider time, ILogger<EventExpiry> logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMinutes(1);

    // The first says of nearly all that they stay.
    private static readonly string[][] s_times = [["metadata", "creationTimestamp"], ["lastTimestamp"], ["eventTime"], ["series", "lastObservedTime"]];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await Task.Delay(s_interval, time, cancellationToken);
                try
                {
                    await ExpireAsync(cancellationToken);
                }
                catch (StoreUnavailableException e)
                {
                    logger.LogWarning("Could not expire events, trying again in {Interval}: {Error}", s_interval, e.Message);
                }
                catch (Exception e) when (!cancellationToken.IsCancellationRequested)
                {
                    logger.LogError(e, "Could not expire events, trying again in {Interval}", s_interval);
                }
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping.
        }
    }

    /// <summary>Deletes what has expired by now.</summary>
    internal async Task ExpireAsync(CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();
        await Batches.ForEachAsync(reader.List("", "events").Where(e => !IsRecent(e, now)), expired =>
            store.CommitAsync(Transaction.Delete($"{options.StoreRoot}events/{expired.Namespace}/{expired.Name}", new Revision(expired.ResourceVersion)), cancellationToken).AsTask());
    }

    /// <summary>Whether any of an event's times is near enough. They are its client's word: one far ahead is no clock that goes wrong, and would keep the event for ever.</summary>
    private bool IsRecent(CachedObject cached, DateTimeOffset now) => Array.Exists(s_times, path =>
        DateTimeOffset.TryParse(ObjectScanner.GetString(cached.Json.Span, path), CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var at)
        && (at - now).Duration() <= options.EventTtl);
}
