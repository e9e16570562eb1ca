using Trireme.Primitives;

namespace Trireme.Storage.Etcd.Transport;

/// <summary>Moves a pool back to this machine's member, once that agrees with the one in use and is as fast.</summary>
/// <remarks>
/// An election is enough to send the pool to another member. Through a distant one, a write takes three round trips
/// instead of one, and fails with that machine. A member can also answer probes and fail other calls, so each relapse
/// doubles the wait before the next return.
/// </remarks>
internal sealed class MemberReturn(MemberPool pool, Uri local, TimeProvider time)
{
    private const int MinRounds = 3;
    private const int MaxRounds = 20;

    private static readonly TimeSpan s_firstWait = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_longestRetry = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_longestHold = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_relapseWindow = TimeSpan.FromMinutes(1);

    // etcd confirms reads in batches, so equally fast members differ by up to a round trip of the quorum.
    private static readonly TimeSpan s_tolerance = TimeSpan.FromMilliseconds(100);

    private readonly Backoff _hold = new(s_firstWait, s_longestHold);
    private long? _returnedAt;

    /// <summary>How long the members are compared. A slow disk shows only in a read that follows a write.</summary>
    public TimeSpan Trial { get; init; } = TimeSpan.FromSeconds(2);

    private bool IsAway => pool.Current is { } session && session.Member.Endpoint != local;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var selected = new Wakeup(time);
        pool.Selected += selected.Call;
        while (true)
        {
            while (!IsAway)
            {
                await selected.WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);
            }

            await Task.Delay(NextHold(), time, cancellationToken);
            var retry = new Backoff(s_firstWait, s_longestRetry);
            while (IsAway && !await TryReturnAsync(cancellationToken))
            {
                await Task.Delay(retry.Next(), time, cancellationToken);
            }
        }
    }

    /// <summary>How long the local member is left alone, now that the pool has left it.</summary>
    internal TimeSpan NextHold()
    {
        if (_returnedAt is not { } returned || time.GetElapsedTime(returned) > s_relapseWindow)
        {
            _hold.Reset();
        }

        return _hold.Next();
    }

    internal async Task<bool> TryReturnAsync(CancellationToken cancellationToken)
    {
        if (pool.Current is not { } inUse || pool.Find(local) is not { } member)
        {
            return false;
        }

        try
        {
            var hasReturned =
                await PassesTrialAsync(member, inUse.Member, cancellationToken)
                && pool.TrySwitch(inUse, member.Current);
            _returnedAt = hasReturned ? time.GetTimestamp() : _returnedAt;
            return hasReturned;
        }
        catch (ObjectDisposedException)
        {
            // The member has left the cluster meanwhile.
            return false;
        }
    }

    // Both are read in turn. These reads are linearizable, so a revision that goes back shows that their data differs.
    private async Task<bool> PassesTrialAsync(
        MemberConnection member,
        MemberConnection inUse,
        CancellationToken cancellationToken
    )
    {
        var (start, revision) = (time.GetTimestamp(), 0L);
        for (var round = 0; round < MinRounds || time.GetElapsedTime(start) < Trial; round++)
        {
            if (
                await ReadAsync(member, cancellationToken) is not { } own
                || await ReadAsync(inUse, cancellationToken) is not { } other
            )
            {
                return false;
            }

            var agrees = own.Cluster == other.Cluster && revision <= own.Revision && own.Revision <= other.Revision;
            if (!agrees || own.Latency > other.Latency + s_tolerance)
            {
                return false;
            }

            revision = other.Revision;
            await Task.Delay(Trial / MaxRounds, time, cancellationToken);
        }

        return true;
    }

    private async Task<Reading?> ReadAsync(MemberConnection member, CancellationToken cancellationToken)
    {
        var start = time.GetTimestamp();
        return await member.TryReadHeaderAsync(cancellationToken) is { } header
            ? new(header.ClusterId, header.Revision, time.GetElapsedTime(start))
            : null;
    }

    private sealed record Reading(ulong Cluster, long Revision, TimeSpan Latency);
}
