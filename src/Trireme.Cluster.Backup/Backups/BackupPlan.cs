using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>How much of a copy the schedule reads to prove it.</summary>
public enum DrillKind
{
    Restore,

    /// <summary>One of <see cref="BackupPlan.Parts"/> parts is read, and each time another.</summary>
    Sample,
}

/// <summary>What the schedule asks for at one moment. It is pure.</summary>
/// <remarks>
/// The cluster's clock begins a round, and nothing that a tenant writes can. The round's volumes are copied, and then a
/// snapshot is taken and a set written. If they take long, one set is written without them and another at their end.
/// </remarks>
public sealed class BackupPlan
{
    /// <summary>With a sample each week, a month reads less than the whole.</summary>
    public const int Parts = 6;

    // The rest is for the records that backups and pruning read, and the snapshots leave most of it to the volumes.
    private const double DrillShare = 0.8;
    private const double ProofShare = 0.5;

    private static readonly TimeSpan s_drillInterval = TimeSpan.FromDays(7);

    // Well before the snapshot would count as overdue.
    private static readonly TimeSpan s_maxSnapshotDelay = TimeSpan.FromMinutes(10);

    private readonly BackupPolicy _policy;
    private readonly BackupRecord? _record;
    private readonly DateTimeOffset _now;

    public BackupPlan(IEnumerable<ClaimedVolume> claims, BackupPolicy policy, BackupRecord? record, DateTimeOffset now)
    {
        (_policy, _record, _now) = (policy, record, now);
        Claims =
        [
            .. claims.Select(claimed =>
                (
                    claimed,
                    BackupSchedule.Of(claimed, policy.Target, policy.Retention.Interval, now, record?.RoundStarted)
                )
            ),
        ];
    }

    /// <summary>The claims to back up now, the most overdue first.</summary>
    public List<ClaimedVolume> Due =>
        [
            .. Claims
                .Where(one => one.Schedule.Due <= _now && !(one.Schedule.RetryAt > _now))
                .OrderBy(one => one.Schedule.Due)
                .Select(one => one.Claimed),
        ];

    public DateTimeOffset? RoundStarted => _record?.RoundStarted;

    public bool HasPendingVolumes => Claims.Exists(one => one.Schedule.IsPending);

    /// <summary>Whether a set that is written now is one of the two that a slow round gets.</summary>
    public bool IsSlowRound => HasPendingVolumes || (HasSet && _record!.HadPendingVolumes);

    /// <summary>Whether the round needs a snapshot and its set now.</summary>
    public bool IsSetDue
    {
        get
        {
            if (_record?.RoundStarted is not { } started)
            {
                return false;
            }

            var hasWaited = _now - started >= MaxSnapshotDelay;
            return HasSet ? _record.HadPendingVolumes && !HasPendingVolumes : !HasPendingVolumes || hasWaited;
        }
    }

    /// <summary>Once for each round, when its volumes are done.</summary>
    public bool IsPruneDue =>
        _record?.RoundStarted is { } started && !(_record.Pruned >= started) && (!HasPendingVolumes || HasSet);

    /// <summary>For how long a round's snapshot waits for its volumes.</summary>
    public TimeSpan MaxSnapshotDelay =>
        TimeSpan.FromTicks(Math.Min(_policy.Retention.Interval.Ticks / 2, s_maxSnapshotDelay.Ticks));

    /// <summary>The drill that has waited longest, if the downloads allow it. No other goes before it.</summary>
    public (ClaimedVolume Claimed, DrillKind Kind)? NextDrill(IReadOnlySet<string>? tried = null)
    {
        var next = Claims
            .Where(one =>
                one.Schedule is { Due: not null, IsInGoodOrder: true }
                && tried?.Contains(one.Claimed.Source.Volume) != true
            )
            .Select(one => (one.Claimed, Last: LastCheckOf(one.Claimed.Volume)))
            .Where(one => _now - one.Last >= s_drillInterval)
            .OrderBy(one => one.Last)
            .Select(one => one.Claimed)
            .FirstOrDefault();

        // Earlier releases did not record the size, and the next backup does.
        var bytes = next is null ? 0 : BackupAnnotations.NumberOf(next.Volume, BackupAnnotations.Bytes);
        return bytes switch
        {
            0 => null,
            _ when bytes <= DrillAllowance => (next!, DrillKind.Restore),
            _ when bytes / Parts <= DrillAllowance => (next!, DrillKind.Sample),
            _ => null,
        };
    }

    /// <summary>How many bytes drills may still download.</summary>
    public long DrillAllowance => Allowance(DrillShare);

    /// <summary>Whether the downloads leave room to restore the next snapshot as a test.</summary>
    public bool MayProveSnapshot =>
        _record?.Summary is not { Backups: > 0 } summary
        || summary.SnapshotBytes / summary.Backups <= Allowance(ProofShare);

    internal List<(ClaimedVolume Claimed, BackupSchedule Schedule)> Claims { get; }

    private bool HasSet => _record?.SetWritten >= _record?.RoundStarted;

    /// <summary>The snapshots, and the copies of the volumes that exist.</summary>
    public static long StoredBytes(BackupRecord record, IEnumerable<PersistentVolume> volumes) =>
        (record.Summary?.SnapshotBytes ?? 0)
        + volumes
            .Where(volume => BackupAnnotations.LastAt(volume, record.Target) is not null)
            .Sum(volume => BackupAnnotations.NumberOf(volume, BackupAnnotations.StoredBytes));

    /// <param name="lastSnapshot">Stands in for the last round of a release that did not record it.</param>
    public bool IsRoundDue(DateTimeOffset? lastSnapshot) =>
        _policy.Retention.IsDue(_record?.RoundStarted ?? lastSnapshot, _now);

    private DateTimeOffset LastCheckOf(PersistentVolume volume) =>
        new[] { BackupAnnotations.LastDrill, BackupAnnotations.LastSample }
            .Select(annotation => BackupAnnotations.TimeOf(volume, annotation))
            .Where(time => time <= _now)
            .Max()
        ?? DateTimeOffset.MinValue;

    private long Allowance(double share)
    {
        if (_record is null || !SnapshotTargets.IsRemote(_record.Target))
        {
            return long.MaxValue;
        }

        var stored = StoredBytes(_record, Claims.Select(one => one.Claimed.Volume));
        return (long)(share * stored * _policy.DownloadPercent / 100) - _record.DownloadedBytes(_now);
    }
}
