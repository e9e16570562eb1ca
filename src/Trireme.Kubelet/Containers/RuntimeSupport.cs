using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Variables;

namespace Trireme.Kubelet.Containers;

/// <summary>Checks the settings that an older runtime would ignore without an error.</summary>
internal sealed class RuntimeSupport(ICri cri, IRuntimeClasses runtimeClasses)
{
    public static bool WantsRecursiveReadOnly(VolumeMount mount) =>
        mount
            is { ReadOnly: true, RecursiveReadOnly: RecursiveReadOnlyMode.Enabled or RecursiveReadOnlyMode.IfPossible };

    /// <summary>Adds to a container's parts what its runtime handler supports.</summary>
    /// <exception cref="ContainerConfigException">The container requires protection that the runtime lacks.</exception>
    public async Task<ContainerParts> ResolveAsync(
        Pod pod,
        Container container,
        ContainerParts parts,
        CancellationToken cancellationToken
    )
    {
        var recursive = container.VolumeMounts?.FindAll(WantsRecursiveReadOnly) ?? [];
        var hasStrictGroups = pod.Spec?.SecurityContext?.SupplementalGroupsPolicy == SupplementalGroupsPolicy.Strict;
        if (recursive.Count == 0 && !hasStrictGroups)
        {
            return parts;
        }

        var runtime = await cri.StatusAsync(cancellationToken);
        if (hasStrictGroups && runtime.Features?.SupplementalGroupsPolicy != true)
        {
            throw new ContainerConfigException("supplementalGroupsPolicy Strict needs containerd 2 or later");
        }

        var handler = await runtimeClasses.HandlerOfAsync(pod, cancellationToken);
        var isSupported = runtime.RuntimeHandlers.Any(h =>
            h.Name == handler && h.Features?.RecursiveReadOnlyMounts == true
        );
        if (
            !isSupported
            && recursive.Find(mount => mount.RecursiveReadOnly == RecursiveReadOnlyMode.Enabled) is { } required
        )
        {
            throw new ContainerConfigException(
                $"volume \"{required.Name}\" requires recursiveReadOnly, which this runtime or kernel does not support"
            );
        }

        return parts with
        {
            SupportsRecursiveReadOnly = isSupported,
        };
    }
}
