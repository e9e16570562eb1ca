using Trireme.Cluster.Backups;

namespace Trireme.Tests.Commands;

public sealed class DowngradeNoticeTests
{
    [Theory]
    [InlineData("0.4.0", 50, true)]
    [InlineData("0.4.0", 0, false)]
    [InlineData("0.5.0", 50, false)]
    public void A_rollback_says_which_history_the_earlier_release_would_delete(string release, int backups, bool warns)
    {
        var record = new BackupRecord("s3://backups", "") { Summary = new(backups, 0, null, null, 0) };

        var text = record.LossUnder(new(release), new(TimeSpan.FromHours(6), 28, TimeSpan.Zero));

        Assert.Equal(warns, text?.Contains("only the last 28", StringComparison.Ordinal) == true);
    }
}
