using Trireme.Api.Volumes;

namespace Trireme.Cluster.Backups;

/// <summary>When a volume's next backup is due, and what is wrong with its schedule.</summary>
/// <param name="Due">Null if it is not backed up on a schedule.</param>
/// <param name="Problem">An overdue backup, or a setting that cannot be followed.</param>
internal sealed record BackupSchedule(DateTimeOffset? Due, string? Problem = null)
{
    public const string IntervalAnnotation = BackupAnnotations.Interval;

    private static readonly TimeSpan s_clockTolerance = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_firstDelay = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_minGrace = TimeSpan.FromMinutes(15);

    /// <summary>Whether it follows snapshotInterval, and so is backed up together with etcd.</summary>
    public bool FollowsCluster { get; private init; }

    /// <summary>Whether the current round has yet to back it up, or to fail at that.</summary>
    public bool IsPending { get; private init; }

    public bool IsOverdue { get; private init; }

    /// <summary>Until when it is left alone after a failure.</summary>
    public DateTimeOffset? RetryAt { get; private init; }

    /// <summary>Whether the target has a backup, and the last attempt has not failed.</summary>
    public bool IsInGoodOrder { get; private init; }

    public static BackupSchedule Of(
        ClaimedVolume claimed,
        string? target,
        TimeSpan defaultInterval,
        DateTimeOffset now,
        DateTimeOffset? roundStarted = null
    )
    {
        var (metadata, hasTarget) = (claimed.Volume.Metadata, target is not null);
        var recorded = metadata.Annotations?.GetValueOrDefault(ClaimBackups.LastAnnotation);
        var isEphemeral =
            claimed.Claim.Metadata.OwnerReferences?.Exists(owner => owner is { Kind: "Pod", Controller: true }) == true;

        // Each server has its own setting. Backups must not end unnoticed when one without a target takes the lead.
        var isExpected = hasTarget || recorded is not null;
        var interval = isExpected && !isEphemeral ? defaultInterval : TimeSpan.Zero;
        string? problem = null;
        if (claimed.Claim.Metadata.Annotations?.ContainsKey(IntervalAnnotation) == true)
        {
            var own = BackupAnnotations.IntervalOf(claimed.Claim);
            interval = own ?? interval;
            problem = own is null ? $"{IntervalAnnotation} is ignored: use 0, or a duration of at least 1m" : null;
        }

        if (interval == TimeSpan.Zero)
        {
            return new(null, problem);
        }

        if (!hasTarget)
        {
            return new(null, "No backups are taken: set snapshotTarget on every server");
        }

        // A time in the future comes from a clock that was wrong.
        var last = BackupAnnotations.LastAt(claimed.Volume, target) ?? DateTimeOffset.MaxValue;
        var hasBackup = last < now + s_clockTolerance;
        var firstDue = (metadata.CreationTimestamp ?? now) + (interval < s_firstDelay ? interval : s_firstDelay);
        var due = hasBackup ? last + interval : firstDue;
        var isOverdue = now - due > interval && now - due > s_minGrace;
        if (isOverdue)
        {
            problem = hasBackup
                ? $"The backup is overdue: the last one is from {recorded}"
                : "The first backup is overdue";
        }

        var failed = BackupAnnotations.TimeOf(claimed.Volume, BackupAnnotations.FailedAt);
        var isInRound =
            interval == defaultInterval
            && roundStarted <= now
            && !(metadata.CreationTimestamp > roundStarted)
            && !(hasBackup && last >= roundStarted);
        return new(isInRound && roundStarted < due ? roundStarted : due, problem)
        {
            IsOverdue = isOverdue,
            IsPending = isInRound && !(failed >= roundStarted),
            RetryAt = failed <= now ? failed + s_retryDelay : null,
            FollowsCluster = interval == defaultInterval,
            IsInGoodOrder = hasBackup && metadata.Annotations?.ContainsKey(ClaimBackups.ProblemAnnotation) != true,
        };
    }
}
