using System.Runtime.CompilerServices;
using Grpc.Core;
using Trireme.Primitives;
using Trireme.Storage.Etcd.Rpc;
using Trireme.Storage.Etcd.Transport;

namespace Trireme.Storage.Etcd.Watching;

/// <summary>One watch stream on one member over every key of the cluster, from a revision until the stream fails.</summary>
/// <remarks>
/// All keys, not only ours: then every revision has an event, and having seen an event is proof of having come so far. So no consistent read hangs on
/// etcd's own progress reports, which cannot be had from every version: answers to progress requests overtake events before 3.4.25 and 3.5.8 (etcd issue
/// 15220), and Kubernetes trusts them from 3.4.31 and 3.5.13 only. They serve as a sign of life here, whatever version the members have.
/// </remarks>
internal sealed class WatchSession(
    MemberConnection.Session member, Keys keys, Func<TimeSpan> staleAfter, TimeProvider time, Func<long> newestSeen)
{
    // A process that did not run has not read its socket either, so elapsed time alone does not show that the member is silent.
    private const int UnansweredTicksMax = 2;

    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(1);

    // Members end the stream when they lose their leader, instead of going silent.
    private static readonly Metadata s_requireLeader = new() { { "hasleader", "true" } };

    // When the wait for the member began; 0 while the consumer is busy. Ticks of the time provider.
    private long _waitingSince;

    // Set by a part of a large response: the stream is behind because of the amount of data, not because the member lags.
    private bool _gotFragment;

    /// <summary>Whether the stream was ended because nothing was heard, or because the member lags behind others.</summary>
    public bool IsStale { get; private set; }

    /// <summary>Changes behind a revision, in whole revisions.</summary>
    /// <exception cref="StoreCompactedException">The changes are gone.</exception>
    /// <exception cref="RpcException">The stream failed.</exception>
    public async IAsyncEnumerable<WatchBatch> ReadAsync(
        Revision after, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var revisions = new RevisionAssembler(keys, after);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, member.Ended);
        using var call = member.Channel.Watch.Watch(s_requireLeader, cancellationToken: stop.Token);
        _waitingSince = time.GetTimestamp();

        // One revision earlier than needed: the oldest revision that can still be read has lost its deletions, and a watch from there would be
        // granted. Asked so, it is refused.
        var create = call.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = Keys.First, RangeEnd = Keys.First, StartRevision = Math.Max(1, after.Value), Fragment = true,
                },
            },
            stop.Token);
        var pulse = KeepPulseAsync(call.RequestStream, create, revisions, stop);
        try
        {
            while (await call.ResponseStream.MoveNext(stop.Token))
            {
                Volatile.Write(ref _waitingSince, 0);
                if (call.ResponseStream.Current.Fragment)
                {
                    Volatile.Write(ref _gotFragment, true);
                }

                if (revisions.Take(call.ResponseStream.Current) is { } batch)
                {
                    yield return batch;
                }

                Volatile.Write(ref _waitingSince, time.GetTimestamp());
            }
        }
        finally
        {
            await stop.CancelAsync();
            await pulse;
        }
    }

    /// <summary>Asks for a sign of life while no changes arrive, and ends the stream when none comes or when the member stays behind.</summary>
    private async Task KeepPulseAsync(
        IClientStreamWriter<WatchRequest> requests, Task write, RevisionAssembler revisions, CancellationTokenSource stop)
    {
        var wanted = 0L;
        var wantedTicks = 0;
        var silentTicks = 0;
        var lastSince = 0L;
        try
        {
            while (true)
            {
                await Polling.NextAsync(s_tick, time, stop.Token);
                var since = Volatile.Read(ref _waitingSince);
                if (since == 0)
                {
                    continue;
                }

                // A call has shown a revision that this stream, a while later, still has not.
                var isTransferring = Interlocked.Exchange(ref _gotFragment, false);
                wantedTicks = wanted > revisions.Head && !isTransferring ? wantedTicks + 1 : 0;
                if (wantedTicks == 0)
                {
                    wanted = newestSeen();
                }

                // The leaders renew their Leases on every tick, so a cluster at rest is never asked.
                var silence = time.GetElapsedTime(since);
                silentTicks = since == lastSince ? silentTicks : 0;
                silentTicks += silence > s_tick ? 1 : 0;
                lastSince = since;
                if ((silence > staleAfter() && silentTicks > UnansweredTicksMax)
                    || wantedTicks * s_tick > staleAfter())
                {
                    IsStale = true;
                    await stop.CancelAsync();
                    return;
                }

                // Not awaited: a write that hangs must not stop the clock.
                if (silentTicks > 0 && write.IsCompleted)
                {
                    await write;
                    write = requests.WriteAsync(
                        new WatchRequest { ProgressRequest = new WatchProgressRequest() }, stop.Token);
                }
            }
        }
        catch (Exception e) when (e is OperationCanceledException or RpcException or InvalidOperationException)
        {
            // The stream has ended; its reader says why.
        }
    }
}
