using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Backups;

/// <summary>Finds the data that pods keep where no backup reaches.</summary>
internal static class UnprotectedData
{
    // What agents mount to see their node. It is no application's data.
    private static readonly string[] s_systemPaths =
    [
        "/dev/",
        "/etc/",
        "/lib/",
        "/proc/",
        "/run/",
        "/sys/",
        "/tmp/",
        "/usr/",
        "/opt/cni/",
        "/var/run/",
        "/var/log/",
        "/var/lib/kubelet/",
        "/var/lib/containerd/",
        "/var/lib/cni/",
        "/var/lib/trireme/",
    ];

    public static async Task<List<SetVolume>> ListAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var volumes = await client.ListAsync<PersistentVolume>(null, null, cancellationToken);
        var claims = await client.ListAsync<PersistentVolumeClaim>(null, null, cancellationToken);
        var pods = await client.ListAsync<Pod>(null, null, cancellationToken);
        var ofClaims =
            from claim in claims.Items
            join volume in volumes.Items on claim.Spec?.VolumeName equals volume.Metadata.Name
            where !BackupCoverage.IsBuiltIn(volume)
            select new SetVolume($"{NamespacedName.Of(claim)}", volume.Metadata.Name, null)
            {
                Omission = BackupCoverage.OmissionOf(claim, volume),
            };
        var ofPods =
            from pod in pods.Items
            from volume in pod.Spec?.Volumes ?? []
            where HoldsData(pod, volume)
            let owner = pod.Metadata.OwnerReferences?.Find(owner => owner.Controller == true)?.Name ?? pod.Metadata.Name
            select new SetVolume($"{pod.Metadata.Namespace}/{owner}", null, null)
            {
                Omission = $"it writes to the host path {volume.HostPath!.Path}, which is not backed up",
            };
        return [.. ofClaims, .. ofPods.Distinct()];
    }

    private static bool HoldsData(Pod pod, Volume volume) =>
        volume.HostPath is { Path: [_, _, ..] path, Type: not ("Socket" or "CharDevice" or "BlockDevice") }
        && pod.Status?.Phase is not ("Succeeded" or "Failed")
        && !s_systemPaths.Any(system => $"{path}/".StartsWith(system, StringComparison.Ordinal))
        && (pod.Spec!.Containers ?? []).Exists(container =>
            container.VolumeMounts?.Exists(mount => mount.Name == volume.Name && mount.ReadOnly != true) == true
        );
}
