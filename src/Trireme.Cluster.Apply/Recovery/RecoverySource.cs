using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Recovery;

/// <summary>The backups from which a whole site is restored. It holds secrets.</summary>
/// <param name="Target">A directory on the first server, or a bucket.</param>
/// <param name="Key">The recovery key.</param>
/// <param name="Backup">A name from <c>trireme backup list</c>, or "latest".</param>
public sealed record RecoverySource(string Target, string Key, string Backup)
{
    /// <summary>The content of an <c>s3-credentials</c> file.</summary>
    public string? Credentials { get; init; }

    /// <summary>Whether claims without a backup get empty volumes.</summary>
    public bool AllowEmptyVolumes { get; init; }

    /// <summary>Takes the credentials from the environment, or else from the cluster file.</summary>
    public RecoverySource WithCredentials(IReadOnlyDictionary<string, string> settings) =>
        this with
        {
            Credentials = S3Credentials.FromEnvironment()
                ?? settings.GetValueOrDefault(ClusterSetting.S3CredentialsKey),
        };

    internal RecoveryKey ParseKey() =>
        RecoveryKey.TryParse(Key, out var key) ? key : throw new PhaseException("The recovery key is invalid");

    internal async Task<(ISnapshotTarget Target, BackupRepository Repository)> OpenAsync(
        MachineDirectory directory,
        Action<string> warn,
        TimeProvider time,
        CancellationToken stop
    )
    {
        var key = ParseKey();
        var target = await SnapshotTargets.OpenForRecoveryAsync(directory, Target, Credentials, warn, time, stop);
        return (target, new(target, key, new(time, warn)));
    }
}

/// <summary>What the plan needs to know of a backup.</summary>
/// <param name="Snapshot">Its name.</param>
/// <param name="Taken">When it was taken.</param>
/// <param name="ClusterId">The UID of kube-system.</param>
/// <param name="Volumes">Those that would have to be filled.</param>
/// <param name="Settings">The cluster's settings at the time, as YAML.</param>
internal sealed record BackupFacts(
    string Snapshot,
    DateTimeOffset Taken,
    string? ClusterId,
    IReadOnlyList<VolumeFacts> Volumes,
    string Settings
);

/// <param name="Claim">As NAMESPACE/NAME.</param>
/// <param name="IsReplicated">Whether it needs Ceph.</param>
/// <param name="IsWanted">False if its backups are turned off.</param>
/// <param name="Taken">Null without a readable backup.</param>
/// <param name="Warning">Why that may be inconsistent, or cannot be read.</param>
internal sealed record VolumeFacts(
    string Claim,
    bool IsReplicated,
    bool IsWanted,
    DateTimeOffset? Taken,
    string? Warning
);
