using Trireme.Component.Resources;

namespace Trireme.Cluster.Upgrades;

/// <summary>Why a machine takes a file of a release.</summary>
internal enum DownloadPurpose
{
    /// <summary>It will upgrade to it, which can wait until no pod has to be evicted for that.</summary>
    Upgrade,

    /// <summary>It rolls back, or has already switched. The newer version may be what fills the disk.</summary>
    Urgent,

    /// <summary>It only keeps it for other machines.</summary>
    ForOthers,
}

/// <summary>The disk space that an upgrade needs on a machine.</summary>
internal static class UpgradeSpace
{
    // The download, its installed copy, and the previous version for a rollback.
    private const int CopiesInAnUpgrade = 3;

    /// <exception cref="IOException">The disk has no room for the file.</exception>
    public static void Require(DataDisk disk, long fileBytes, DownloadPurpose purpose)
    {
        var needed = purpose switch
        {
            DownloadPurpose.Upgrade => disk.NeededForFiles(fileBytes * CopiesInAnUpgrade),
            DownloadPurpose.ForOthers => disk.NeededForFiles(fileBytes),
            _ => fileBytes + DiskReserves.MinimumBytes,
        };
        if (disk.FreeBytes < needed)
        {
            throw new IOException(DescribeShortage(disk, needed));
        }
    }

    public static string DescribeShortage(DataDisk disk, long needed) =>
        $"this machine has {disk.FreeBytes >> 20} MiB of free disk space and needs {needed >> 20} MiB: free some space";
}
