using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>The cluster's settings for backups.</summary>
/// <param name="Target">The setting snapshotTarget; null without one.</param>
/// <param name="Retention">The interval, and what is kept.</param>
public sealed record BackupPolicy(string? Target, SnapshotRetention Retention)
{
    /// <summary>The setting backupDownloadPercent.</summary>
    public int DownloadPercent { get; init; } = 100;

    /// <summary>This server's name.</summary>
    public string Server { get; init; } = "";

    /// <summary>What the names of this site's snapshots begin with.</summary>
    public string? NamePrefix { get; init; }

    public static BackupPolicy Of(MachineConfig config, MachineDirectory machine)
    {
        var ca = Path.Combine(machine.Pki, PkiDirectory.ClusterCa + ".crt");
        var site = File.Exists(ca) ? BackupSite.Of(machine).NameOf(CertificateInspection.PublicKeyHash(ca)) : null;
        return new(config.SnapshotTarget, config.SnapshotRetention)
        {
            DownloadPercent = config.BackupDownloadPercent ?? 100,
            Server = config.Name,
            NamePrefix = site is null ? null : SnapshotName.Of(site, default).Split('-')[0],
        };
    }
}
