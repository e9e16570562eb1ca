using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cri;

namespace Trireme.Kubelet.Status;

/// <summary>The user and the mounts in a container's status.</summary>
internal static class ContainerDetails
{
    /// <summary>Null if the runtime does not report it, as containerd 1 does not.</summary>
    public static ContainerUser? UserOf(RuntimeContainer? actual)
    {
        if (actual?.Status.User?.Linux is not { } user)
        {
            return null;
        }

        List<long>? groups = user.SupplementalGroups.Count > 0 ? [.. user.SupplementalGroups] : null;
        return new()
        {
            Linux = new()
            {
                Uid = user.Uid,
                Gid = user.Gid,
                SupplementalGroups = groups,
            },
        };
    }

    public static List<VolumeMountStatus>? MountsOf(Container container, RuntimeContainer? actual) =>
        container.VolumeMounts is { Count: > 0 } mounts ? mounts.ConvertAll(mount => StatusOf(mount, actual)) : null;

    private static VolumeMountStatus StatusOf(VolumeMount mount, RuntimeContainer? actual)
    {
        // Not from the spec: IfPossible depends on the runtime, and an older kubelet may have created the container.
        var path = Path.Combine("/", mount.MountPath ?? "");
        var isRecursive = actual?.Status.Mounts.Any(m => m.ContainerPath == path && m.RecursiveReadOnly) == true;
        var mode = isRecursive ? RecursiveReadOnlyMode.Enabled : RecursiveReadOnlyMode.Disabled;
        return new()
        {
            Name = mount.Name,
            MountPath = mount.MountPath,
            ReadOnly = mount.ReadOnly,
            RecursiveReadOnly = mount.ReadOnly ? mode : null,
        };
    }
}
