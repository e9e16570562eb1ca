using Trireme.Api;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>The pod that empties a released volume. It runs Trireme's own image, so it needs no registry.</summary>
internal static class RecyclerPod
{
    public const string Namespace = "kube-system";

    private const string ClaimLabel = "trireme.dev/recycled-claim";
    private const string OwnerKind = "PersistentVolume";
    private const int DeadlineSeconds = 3600;

    public static string NameFor(PersistentVolume volume) => $"recycler-{volume.Metadata.Uid}";

    /// <summary>The name of the volume that a pod empties; null for any other pod.</summary>
    public static string? VolumeOf(Pod pod) =>
        pod.Metadata is { Namespace: Namespace, OwnerReferences: [{ Kind: OwnerKind } owner] } ? owner.Name : null;

    /// <summary>Whether the pod was created after the volume's latest claim, and not after an earlier one.</summary>
    public static bool IsCurrent(Pod pod, PersistentVolume volume) =>
        pod.Metadata.Labels?.GetValueOrDefault(ClaimLabel) == volume.Spec?.ClaimRef?.Uid;

    /// <param name="pod">From the API: the controllers' cache has no messages.</param>
    public static string FailureOf(Pod pod) =>
        pod.Status?.Message
        ?? pod.Status?.ContainerStatuses?.FirstOrDefault()?.State?.Terminated?.Message?.Trim()
        ?? "the recycler pod failed";

    /// <param name="volume">An nfs or hostPath volume.</param>
    /// <param name="node">Null lets the scheduler choose.</param>
    public static Pod For(PersistentVolume volume, string? node) =>
        new()
        {
            Metadata = new()
            {
                Namespace = Namespace,
                Name = NameFor(volume),
                Labels = new() { [ClaimLabel] = volume.Spec!.ClaimRef!.Uid! },
                OwnerReferences =
                [
                    new()
                    {
                        ApiVersion = "v1",
                        Kind = OwnerKind,
                        Name = volume.Metadata.Name,
                        Uid = volume.Metadata.Uid,
                    },
                ],
            },
            Spec = new()
            {
                NodeName = node,
                Affinity = new()
                {
                    NodeAffinity = new()
                    {
                        RequiredDuringSchedulingIgnoredDuringExecution = volume.Spec.NodeAffinity?.Required,
                    },
                },

                // It must not be replaced while it may still be deleting files from an unreachable node.
                Tolerations = [new() { Operator = "Exists", Effect = node is null ? TaintEffect.NoExecute : null }],
                RestartPolicy = RestartPolicy.Never,
                ActiveDeadlineSeconds = DeadlineSeconds,
                TerminationGracePeriodSeconds = 1,
                AutomountServiceAccountToken = false,
                Volumes =
                [
                    new()
                    {
                        Name = "volume",
                        HostPath = volume.Spec.HostPath,
                        Nfs = volume.Spec.Nfs,
                    },
                ],
                Containers =
                [
                    new()
                    {
                        Name = "recycler",
                        Image = ClusterDefaults.TriremeImage,
                        ImagePullPolicy = PullPolicy.Never,
                        Args = ["recycle-volume"],
                        TerminationMessagePolicy = "FallbackToLogsOnError",
                        VolumeMounts = [new() { Name = "volume", MountPath = ClusterDefaults.RecyclerMountPath }],
                    },
                ],
            },
        };
}
