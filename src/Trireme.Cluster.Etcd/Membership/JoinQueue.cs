using System.Text;
using Trireme.Storage;

namespace Trireme.Cluster.Membership;

/// <summary>The machines that want a place in the store, in the order in which they came; kept in the store itself.</summary>
/// <remarks>
/// Each writes its entry again and again. One that stays as it is belongs to a machine that died or hangs, and those behind it remove it; they time that by their own
/// clocks. The queue gives order and one count of voters at a time. The quorum does not hang on it: that is kept by <see cref="MembershipPlanner"/> and by etcd.
/// </remarks>
internal sealed class JoinQueue(IRevisionedStore store, TimeProvider time)
{
    private const string Prefix = "trireme/joins/";

    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_beat = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_stalled = TimeSpan.FromSeconds(20);

    /// <summary>Waits for a machine's turn, does its work and leaves the queue. A store that does not answer is waited for.</summary>
    /// <param name="member">Name of the machine's member.</param>
    /// <param name="waiting">Told for whom or what it waits, again and again.</param>
    /// <param name="work">What it does in its turn.</param>
    /// <param name="cancellationToken">Ends the waiting.</param>
    public async Task InTurnAsync(string member, Action<string> waiting, Func<Task> work, CancellationToken cancellationToken)
    {
        var key = Prefix + member;
        using var left = new CancellationTokenSource();
        var entry = Operation.Put(key, Encoding.UTF8.GetBytes(MemberName.MachineNameOf(member)));
        await TryAsync(entry);
        var beating = BeatAsync(entry, left.Token);
        try
        {
            await AwaitTurnAsync(key, waiting, cancellationToken);
            await work();
        }
        finally
        {
            await left.CancelAsync();
            await beating.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await TryAsync(Operation.Delete(key));
        }
    }

    private async Task AwaitTurnAsync(string key, Action<string> waiting, CancellationToken cancellationToken)
    {
        var (seen, since) = (Revision.None, 0L);
        while (true)
        {
            try
            {
                var first = (await store.ListAsync(new ListRequest(Prefix), cancellationToken)).Entries.MinBy(e => e.CreateRevision);

                // Nobody is there when the store is full. It may need this very machine before it can be tidied up.
                if (first is null || first.Key == key)
                {
                    return;
                }

                waiting($"waiting for {Encoding.UTF8.GetString(first.Value.Span)}, which is ahead in the join queue");
                if (first.ModRevision != seen)
                {
                    (seen, since) = (first.ModRevision, time.GetTimestamp());
                }
                else if (time.GetElapsedTime(since) > s_stalled)
                {
                    await store.CommitAsync(Transaction.Delete(first.Key, seen), cancellationToken);
                }
            }
            catch (StoreUnavailableException)
            {
                seen = Revision.None; // nobody could write meanwhile
                waiting("etcd to have a quorum");
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }
    }

    private async Task BeatAsync(Operation entry, CancellationToken cancellationToken)
    {
        while (true)
        {
            await Task.Delay(s_beat, time, cancellationToken);
            await TryAsync(entry);
        }
    }

    private async Task TryAsync(Operation operation)
    {
        try
        {
            await store.CommitAsync(new Transaction([], [operation]), CancellationToken.None);
        }
        catch (StoreUnavailableException)
        {
            // An entry is written again with the next beat, and removed by whoever comes next.
        }
    }
}
