using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Backups;

namespace Trireme.Volumes.Tests.Backups;

public class BackupScheduleTests
{
    // Times are hours since the volume was created. The cluster's interval is 6 hours.
    [Theory]
    [InlineData(true, null, null, 0, 1, "")]
    [InlineData(true, null, null, 8, 1, "first backup is overdue")]
    [InlineData(true, null, 2, 13, 8, "")]
    [InlineData(true, null, 2, 15, 8, "overdue")]
    [InlineData(true, null, 900, 3, 1, "")]
    [InlineData(true, "1d", 2, 15, 26, "")]
    [InlineData(true, "0", 2, 99, null, "")]
    [InlineData(true, "daily", 2, 3, 8, "is ignored")]
    [InlineData(true, "-1h", 2, 3, 8, "is ignored")]
    [InlineData(false, null, null, 99, null, "")]
    [InlineData(false, "1h", null, 0, null, "snapshotTarget")]
    [InlineData(false, null, 2, 3, null, "snapshotTarget")]
    public void The_next_backup_follows_the_last(
        bool hasTarget,
        string? interval,
        int? last,
        int now,
        int? due,
        string problem
    )
    {
        var start = DateTimeOffset.UnixEpoch;
        var claim = new PersistentVolumeClaim
        {
            Metadata = new()
            {
                Annotations = interval is null ? null : new() { [BackupSchedule.IntervalAnnotation] = interval },
            },
        };
        var volume = new PersistentVolume
        {
            Metadata = new()
            {
                CreationTimestamp = start,
                Annotations = last is { } hours
                    ? new() { [ClaimBackups.LastAnnotation] = $"{start.AddHours(hours):O}" }
                    : null,
            },
        };

        var schedule = BackupSchedule.Of(
            new(claim, volume, new("", "", "", "", 0)),
            hasTarget ? "/backups" : null,
            TimeSpan.FromHours(6),
            start.AddHours(now)
        );

        Assert.Equal(due, (int?)(schedule.Due - start)?.TotalHours);
        Assert.Equal(problem.Length == 0, schedule.Problem is null);
        Assert.Contains(problem, schedule.Problem ?? "", StringComparison.Ordinal);
    }
}
