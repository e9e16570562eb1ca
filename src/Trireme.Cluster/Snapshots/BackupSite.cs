using System.Security.Cryptography;

namespace Trireme.Cluster.Snapshots;

/// <summary>Tells a cluster that was restored at another site from the original, with which it shares its keys.</summary>
/// <remarks>
/// Each site names its backups differently, and deletes only its own. So an old site that returns cannot damage the
/// new one's backups, whichever release it runs, and a rehearsal cannot damage those of production.
/// </remarks>
/// <param name="Lineage">This site's ID, then those that it was restored from. The first site's is empty.</param>
public sealed record BackupSite(IReadOnlyList<string> Lineage)
{
    public const string FileName = "backup-site";

    /// <summary>The ConfigMap in kube-system that records the restore of a site.</summary>
    public const string RestoreRecord = "trireme-site-restore";

    /// <summary>In that ConfigMap: the ID of the site, until its restore has finished.</summary>
    public const string UnfinishedKey = "unfinished";

    private const int IdLength = 8;

    public string Id => Lineage[0];

    public static BackupSite Of(MachineDirectory directory) =>
        Parse(File.Exists(PathOf(directory)) ? File.ReadAllBytes(PathOf(directory)) : null);

    public static BackupSite Parse(byte[]? file)
    {
        var ids = System.Text.Encoding.ASCII.GetString(file ?? []).Split('\n', StringSplitOptions.TrimEntries);
        return new([.. ids.Where(id => id.Length == IdLength && id.All(char.IsAsciiHexDigitLower)), ""]);
    }

    /// <summary>The file, if there is one, for snapshots and joining servers.</summary>
    public static IEnumerable<string> Files(MachineDirectory directory) =>
        File.Exists(PathOf(directory)) ? [PathOf(directory)] : [];

    /// <summary>Makes a machine the first server of a site that follows this one.</summary>
    public void CreateSuccessor(MachineDirectory directory)
    {
        var id = RandomNumberGenerator.GetHexString(IdLength, lowercase: true);
        PrivateFile.Write(PathOf(directory), string.Join('\n', Lineage.Prepend(id)), durable: true);
    }

    /// <summary>What <see cref="SnapshotName"/> takes for the cluster.</summary>
    public string NameOf(string clusterPin) => Id.Length == 0 ? clusterPin : Id;

    private static string PathOf(MachineDirectory directory) => Path.Combine(directory.Root, FileName);
}
