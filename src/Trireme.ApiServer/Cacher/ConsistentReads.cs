using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Makes reads from the cache linearizable: asks the store for its newest revision and waits until the cache has it. Many readers share a probe.
/// </summary>
/// <remarks>
/// A reader may only use a probe that began after it arrived, so at most one probe is under way and one is waiting to begin, however many
/// readers there are. When the store does not answer within <see cref="Patience"/> (less, once it has failed to) the read is answered from the cache and marked: reads
/// survive the loss of quorum, and never pretend (docs/decisions/reads-without-a-quorum.md).
/// </remarks>
public sealed class ConsistentReads(IRevisionedStore store, StoreReflector reflector, TimeProvider time)
{
    /// <summary>The <see cref="Patience"/> with a store that can lose its quorum.</summary>
    public static readonly TimeSpan DefaultPatience = TimeSpan.FromSeconds(2);

    /// <summary>How long a reader waits while the store is known to be away: enough for an answer of one that is back, and no burden on every read of an outage.</summary>
    public static readonly TimeSpan OutagePatience = TimeSpan.FromMilliseconds(200);

    private CoalescedRead<Revision?>? _probes;
    private volatile bool _isAway; // the newest probe failed

    /// <summary>How long a reader waits before it gets the cached state with a warning.</summary>
    public TimeSpan Patience { get; init; } = DefaultPatience;

    /// <summary>Waits until the cache shows every write that was acknowledged before the call.</summary>
    /// <returns>False when that could not be confirmed in time; the caller then answers what there is and says so.</returns>
    public async ValueTask<bool> ConfirmAsync(CancellationToken cancellationToken)
    {
        using var patience = new CancellationTokenSource(_isAway ? OutagePatience : Patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, patience.Token);
        try
        {
            if (await NewestAsync().WaitAsync(either.Token) is not { } newest)
            {
                return false;
            }

            await reflector.WaitForAsync(newest, either.Token);
            return true;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }

    // Two that come first at once each make their own, and share nothing that once.
    private Task<Revision?> NewestAsync() => (_probes ??= new CoalescedRead<Revision?>(ProbeAsync)).ReadAsync();

    private async Task<Revision?> ProbeAsync()
    {
        // A store that answers at once would keep the first reader probing for all who come after.
        await Task.Yield();
        using var deadline = new CancellationTokenSource(Patience, time);
        try
        {
            var newest = await store.CurrentRevisionAsync(deadline.Token);
            _isAway = false;
            return newest;
        }
        catch (Exception e) when (e is StoreUnavailableException or OperationCanceledException)
        {
            _isAway = true;
            return null;
        }
    }
}
