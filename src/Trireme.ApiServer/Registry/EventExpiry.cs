using Microsoft.Extensions.Logging;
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

    // Age is measured on the monotonic clock, from when this server first saw a revision. Going by the Events' dates,
    // one server with a wrong clock would delete them all.
    private readonly Queue<(long Timestamp, long Revision)> _seen = [];
    private long _expiredRevision;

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
        var events = reader.List("", "events").ToList();
        if (events.Count > 0)
        {
            _seen.Enqueue((time.GetTimestamp(), events.Max(e => e.ResourceVersion)));
        }

        while (_seen.TryPeek(out var oldest) && time.GetElapsedTime(oldest.Timestamp) >= options.EventTtl)
        {
            _expiredRevision = _seen.Dequeue().Revision;
        }

        await Batches.ForEachAsync(events.Where(e => e.ResourceVersion <= _expiredRevision), expired =>
            store.CommitAsync(Transaction.Delete($"{options.StoreRoot}events/{expired.Namespace}/{expired.Name}", new Revision(expired.ResourceVersion)), cancellationToken).AsTask());
    }
}
