using Trireme.Cluster.Backups;
using Trireme.Cluster.Reporting;

namespace Trireme.Commands.Backup;

/// <summary>What other commands say about backups.</summary>
internal static class BackupText
{
    private const int MaxLines = 10;

    public static string Of(BackupStatus target)
    {
        var locking = target switch
        {
            { LockedUntil: { } until } => $"the newest is locked until {MachineOptions.Format(until)}",
            { IsLockUnknown: true } => "the credentials may not ask for Object Lock",
            _ => "not locked",
        };
        var since = target.Oldest is { } oldest ? $" since {MachineOptions.Format(oldest)}" : "";
        var good = target.LastGood is { } last
            ? $"the last good one is from {MachineOptions.Format(last)}"
            : "none is good";
        return $"{target.Count}{since}; {good}; {StoredBackup.Size(target.StoredBytes)} stored, "
            + $"{StoredBackup.Size(target.DownloadedBytes)} downloaded in 30 days; {locking}";
    }

    public static IEnumerable<string> Shorten(IReadOnlyList<string> lines) =>
        lines.Count <= MaxLines ? lines : [.. lines.Take(MaxLines), $"and {lines.Count - MaxLines} more: see -o json"];
}
