using Microsoft.Extensions.Logging;
using Trireme.Audit.Machines;
using Trireme.Primitives;

namespace Trireme.Cluster.Membership;

/// <summary>Lets this machine's member give up the lead when its disk has become slow.</summary>
/// <remarks>A slow follower is left behind, but every write waits for the leader; and nobody deposes it, for its heartbeats still come.</remarks>
/// <param name="connect">To the store.</param>
/// <param name="own">This machine.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Log.</param>
internal sealed class SlowLeaderWatch(Func<IEtcdMembers> connect, Func<MachineRecord> own, TimeProvider time, ILogger logger)
{
    /// <summary>Where all disks are slow, the lead does not go round more often than this.</summary>
    public static readonly TimeSpan Rest = TimeSpan.FromMinutes(5);

    private const string Syncs = "etcd_disk_wal_fsync_duration_seconds";

    // Ten times what etcd asks of a disk at worst, on average, and twice in a row: one hiccup moves nothing.
    private const double SlowSeconds = 0.1;
    private const int SlowLooks = 2;

    // A scrape costs more than all other idle work. It is rare only while so few syncs happen that slow ones raise even a long mean.
    private const double QuietSeconds = SlowSeconds / 4;
    private const double QuietSyncsPerSecond = 15;

    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_quietPeriod = TimeSpan.FromSeconds(10);

    private (double Seconds, double Count)? _before;
    private int _slow;
    private long? _handedOver;
    private long _lookedAt;

    /// <summary>The time to the next look.</summary>
    public TimeSpan Period { get; private set; } = s_period;

    /// <summary>Looks until cancelled.</summary>
    /// <param name="members">As they were last seen; null when they were not.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task RunAsync(Func<IReadOnlyList<EtcdMember>?> members, CancellationToken cancellationToken)
    {
        while (true)
        {
            await Polling.NextAsync(Period, time, cancellationToken);
            await LookAsync(MayLead() ? await MachineSurvey.MetricsAsync(cancellationToken) : null, cancellationToken);
        }

        bool MayLead() => members() is not { } seen || (seen.Count > 1 && seen.Any(m => m.Status?.IsLeader == true && own().Owns(m)));
    }

    /// <summary>Takes in what the member says of itself; null when it does not, or need not be asked.</summary>
    public async Task LookAsync(MetricsText? metrics, CancellationToken cancellationToken)
    {
        var before = _before;
        _before = metrics is null ? null : (metrics.Sum(Syncs + "_sum"), metrics.Sum(Syncs + "_count"));
        var mean = (before, _before) is ({ } then, { } now) && now.Count > then.Count ? (now.Seconds - then.Seconds) / (now.Count - then.Count) : 0;
        var isQuiet = mean < QuietSeconds && _before?.Count - before?.Count < QuietSyncsPerSecond * time.GetElapsedTime(_lookedAt).TotalSeconds;
        (Period, _lookedAt) = (isQuiet ? s_quietPeriod : s_period, time.GetTimestamp());
        _slow = mean > SlowSeconds ? _slow + 1 : 0;
        if (_slow < SlowLooks || (_handedOver is { } last && time.GetElapsedTime(last) < Rest))
        {
            return;
        }

        try
        {
            using var store = connect();
            var list = await store.ListAsync(cancellationToken);

            // The next in a ring: two slow ones must not hand it to each other while a third is well.
            var ring = list.SkipWhile(m => !own().Owns(m)).Concat(list).ToList();
            if (MembershipPlanner.HeirOf(list.FirstOrDefault(own().Owns), ring) is { } heir)
            {
                await store.MoveLeaderAsync(heir.Id, cancellationToken);
                _handedOver = time.GetTimestamp();
                logger.LogWarning("Transferred etcd leadership to {Name}: this machine's disk write latency of {Milliseconds:0} ms would delay every write", heir.Name, mean * 1000);
            }
        }
        catch (MembershipException e)
        {
            logger.LogWarning("Failed to transfer etcd leadership away from this machine, whose disk is slow: {Reason}", e.Message);
        }
    }
}
