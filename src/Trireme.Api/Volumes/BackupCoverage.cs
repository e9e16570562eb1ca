using System.Globalization;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Primitives;

namespace Trireme.Api.Volumes;

/// <summary>The annotations that control a claim's backups, and that record them on its PersistentVolume.</summary>
public static class BackupAnnotations
{
    /// <summary>On a claim, replaces snapshotInterval; 0 turns scheduled backups off.</summary>
    public const string Interval = "trireme.dev/backup-interval";

    /// <summary>On a claim, how long its pods may be frozen; 0 for not at all.</summary>
    public const string Freeze = "trireme.dev/backup-freeze";

    /// <summary>When the last backup to the snapshot target was taken.</summary>
    public const string Last = "trireme.dev/last-backup";

    /// <summary>The snapshotTarget that has it. Release 0.3.0 does not record that.</summary>
    public const string Target = "trireme.dev/backup-target";

    /// <summary>The series of that backup. With <see cref="Last"/>, it names the copy.</summary>
    public const string Series = "trireme.dev/backup-series";

    /// <summary>What a restore of that backup downloads, in bytes.</summary>
    public const string Bytes = "trireme.dev/backup-bytes";

    /// <summary>The size of all of the volume's backups, in bytes.</summary>
    public const string StoredBytes = "trireme.dev/backup-stored-bytes";

    /// <summary>When a backup last failed; absent after a success.</summary>
    public const string FailedAt = "trireme.dev/backup-failed";

    /// <summary>When a part of a backup was last read, because all of it would have been too much to download.</summary>
    public const string LastSample = "trireme.dev/last-sample";

    /// <summary>How many such parts have been read. It chooses the next.</summary>
    public const string Samples = "trireme.dev/samples";

    /// <summary>Why the last backup may not be consistent.</summary>
    public const string Warning = "trireme.dev/backup-warning";

    /// <summary>When a drill last read a backup whole.</summary>
    public const string LastDrill = "trireme.dev/last-drill";

    /// <summary>How long that restore took. Absent if there was no room for it, so that the data was only checked.</summary>
    public const string DrillSeconds = "trireme.dev/drill-seconds";

    /// <summary>The backup that filled the volume. A repeated restore finds its volume by it.</summary>
    public const string RestoredFrom = "trireme.dev/restored-from";

    public static string Format(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    public static DateTimeOffset? TimeOf(PersistentVolume volume, string annotation) =>
        DateTimeOffset.TryParse(TextOf(volume, annotation), CultureInfo.InvariantCulture, out var time) ? time : null;

    public static string? TextOf(PersistentVolume volume, string annotation) =>
        volume.Metadata.Annotations?.GetValueOrDefault(annotation);

    /// <summary>A claim's own interval; null if it has none, or an invalid one.</summary>
    public static TimeSpan? IntervalOf(PersistentVolumeClaim claim) =>
        claim.Metadata.Annotations?.GetValueOrDefault(Interval) is { } text
        && GoDuration.TryParse(FileFields.DaysToHours(text.Trim()), out var interval)
        && (interval == TimeSpan.Zero || interval >= TimeSpan.FromMinutes(1))
            ? interval
            : null;

    public static long NumberOf(PersistentVolume volume, string annotation) =>
        long.TryParse(TextOf(volume, annotation), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : 0;

    /// <summary>When the volume was last backed up to this target; null for never.</summary>
    public static DateTimeOffset? LastAt(PersistentVolume volume, string? target) =>
        (TextOf(volume, Target) ?? target) == target ? TimeOf(volume, Last) : null;
}

/// <summary>The last etcd snapshot that is proven to be at the snapshot target.</summary>
/// <param name="Target">The setting snapshotTarget at that time.</param>
/// <param name="Taken">When it was taken.</param>
/// <param name="IsOnServer">Whether the target is a directory on the server's own disk, as when a mount is missing.</param>
public sealed record TargetSnapshot(string Target, DateTimeOffset Taken, bool IsOnServer);

/// <summary>What an application would lose with the site. Part of the JSON of <c>trireme status</c>.</summary>
/// <param name="Namespace">Its namespace.</param>
/// <param name="Claims">The names of its claims.</param>
/// <param name="SavedAt">Everything until then is at the snapshot target. Null if something is not there at all.</param>
/// <param name="Gap">Why it is not.</param>
public sealed record BackupCoverage(
    string Namespace,
    IReadOnlyList<string> Claims,
    DateTimeOffset? SavedAt,
    string? Gap
)
{
    /// <summary>Failed backups, and copies that may be torn.</summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    /// <summary>The oldest of the volumes' last drills; null if one has had none.</summary>
    public DateTimeOffset? DrilledAt { get; init; }

    /// <summary>How long restoring all volumes took; null if one was only read.</summary>
    public double? DrillSeconds { get; init; }

    /// <summary>The oldest of the volumes' last drills or samples; null if one has had neither.</summary>
    public DateTimeOffset? SampledAt { get; init; }

    public string Drill =>
        (DrilledAt, DrillSeconds) switch
        {
            (null, _) => SampledAt is { } at ? $"none yet; a part was read on {at:yyyy-MM-dd}" : "none yet",
            ({ } at, null) => $"read, but not restored, on {at:yyyy-MM-dd}",
            ({ } at, { } seconds) => $"{Spoken(TimeSpan.FromSeconds(seconds))} on {at:yyyy-MM-dd}",
        };

    /// <summary>Whether Trireme can back the volume up.</summary>
    public static bool IsBuiltIn(PersistentVolume volume) =>
        volume.Spec?.Csi?.Driver == ReplicatedStorage.Driver || LocalVolumes.NodeOf(volume) is not null;

    /// <summary>Whether the data lies on the cluster's own nodes, where no outside system protects it.</summary>
    public static bool IsOnNodes(PersistentVolume volume) =>
        IsBuiltIn(volume)
        || volume.Spec
            is { Local: not null }
                or { HostPath: not null }
                or {
                    Csi.Driver: "driver.longhorn.io" or "local.csi.openebs.io" or "zfs.csi.openebs.io" or "topolvm.io"
                };

    /// <summary>Why a bound claim is not backed up; null if it is.</summary>
    public static string? OmissionOf(PersistentVolumeClaim claim, PersistentVolume volume) =>
        (IsBuiltIn(volume), IsWanted(claim)) switch
        {
            (true, true) => null,
            (true, false) => "it is ephemeral, or its backups are turned off",
            _ when IsOnNodes(volume) =>
                "its data is on the nodes, but only the classes local and replicated are backed up",
            _ => "its volume belongs to other storage",
        };

    /// <summary>False for an ephemeral claim, and for one whose backups are turned off.</summary>
    public static bool IsWanted(PersistentVolumeClaim claim) =>
        BackupAnnotations.IntervalOf(claim) is { } interval
            ? interval > TimeSpan.Zero
            : claim.Metadata.OwnerReferences?.Exists(owner => owner is { Kind: "Pod", Controller: true }) != true;

    /// <param name="space">The namespace.</param>
    /// <param name="volumes">Bound volumes; at least one.</param>
    /// <param name="objects">Null if no snapshot has reached a target.</param>
    public static BackupCoverage Of(string space, IReadOnlyList<PersistentVolume> volumes, TargetSnapshot? objects)
    {
        var gap = objects switch
        {
            null => "no snapshot has reached a snapshotTarget",
            { IsOnServer: true } => "the snapshotTarget is on a server's own disk",
            _ => volumes.Select(volume => GapOf(volume, objects)).FirstOrDefault(found => found is not null),
        };
        var saved = volumes.Select(volume => BackupAnnotations.LastAt(volume, objects?.Target)).Append(objects?.Taken);
        var drills = volumes.Select(volume => BackupAnnotations.TimeOf(volume, BackupAnnotations.LastDrill)).ToList();
        var samples = volumes
            .Zip(drills, (volume, drill) => BackupAnnotations.TimeOf(volume, BackupAnnotations.LastSample) ?? drill)
            .ToList();
        var durations = volumes.Select(DrillSecondsOf).ToList();
        return new(space, [.. volumes.Select(ClaimOf)], gap is null ? saved.Min() : null, gap)
        {
            Warnings =
            [
                .. from volume in volumes
                from key in new[] { ReplicatedStorage.BackupProblemAnnotation, BackupAnnotations.Warning }
                let text = BackupAnnotations.TextOf(volume, key)
                where text is not null
                select $"claim {space}/{ClaimOf(volume)}: {text}",
            ],
            DrilledAt = drills.Contains(null) ? null : drills.Min(),
            SampledAt = samples.Contains(null) ? null : samples.Min(),
            DrillSeconds = durations.Contains(null) ? null : durations.Sum(),
        };
    }

    public string Loss(DateTimeOffset now) =>
        SavedAt is { } saved ? $"the last {Spoken(now - saved)}" : $"everything: {Gap}";

    private static string Spoken(TimeSpan time) =>
        time.TotalMinutes switch
        {
            < 2 => $"{Math.Ceiling(Math.Max(0, time.TotalSeconds))} s",
            < 120 => $"{Math.Ceiling(time.TotalMinutes)} min",
            _ => $"{Math.Ceiling(time.TotalHours)} h",
        };

    private static string ClaimOf(PersistentVolume volume) => volume.Spec?.ClaimRef?.Name ?? "";

    private static double? DrillSecondsOf(PersistentVolume volume) =>
        int.TryParse(
            BackupAnnotations.TextOf(volume, BackupAnnotations.DrillSeconds),
            CultureInfo.InvariantCulture,
            out var seconds
        )
            ? seconds
            : null;

    private static string? GapOf(PersistentVolume volume, TargetSnapshot objects) =>
        volume switch
        {
            _ when !IsBuiltIn(volume) => $"Trireme does not back up the volume of claim {ClaimOf(volume)}",
            _ when BackupAnnotations.LastAt(volume, objects.Target) is null => $"claim {ClaimOf(volume)} has no backup",
            _ when volume.Metadata.CreationTimestamp > objects.Taken => $"claim {ClaimOf(volume)} is in no snapshot",
            _ => null,
        };
}
