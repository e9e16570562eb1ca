using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Volumes;

/// <summary>Finds the single-node claims that the old and the new pod of a rolling update would both write to.</summary>
public static class SurgeClaims
{
    /// <param name="deployment">With its defaults.</param>
    /// <param name="find">A claim of its namespace, or null if that does not exist yet.</param>
    public static IEnumerable<PersistentVolumeClaim> Of(
        Deployment deployment,
        Func<string, PersistentVolumeClaim?> find
    )
    {
        // Several replicas share the claim at all times, which is another finding.
        if (
            deployment.Spec is not { Replicas: 1, Strategy.RollingUpdate.MaxSurge: { } surge, Template.Spec: { } pod }
            || surge.Scaled(1, roundUp: true) == 0
        )
        {
            return [];
        }

        var mounts = (pod.Containers ?? [])
            .Concat(pod.InitContainers ?? [])
            .SelectMany(container => container.VolumeMounts ?? [])
            .ToLookup(mount => mount.Name);
        return from volume in pod.Volumes ?? []
            where volume.PersistentVolumeClaim is { ReadOnly: not true, ClaimName: not null }
            where !mounts.Contains(volume.Name) || mounts[volume.Name].Any(mount => mount.ReadOnly != true)
            let claim = find(volume.PersistentVolumeClaim!.ClaimName!)
            where
                claim?.Spec?.AccessModes
                    is [PersistentVolumeAccessMode.ReadWriteOnce or PersistentVolumeAccessMode.ReadWriteOncePod]
            select claim;
    }

    /// <summary>What goes wrong, as the rest of a sentence about the Deployment.</summary>
    public static string Describe(PersistentVolumeClaim claim) =>
        claim.Spec!.AccessModes is [PersistentVolumeAccessMode.ReadWriteOncePod]
            ? $"a rolling update starts a second pod, which cannot get the claim {claim.Metadata.Name}"
            : $"a rolling update starts a second pod while the first still writes to the claim {claim.Metadata.Name}";
}
