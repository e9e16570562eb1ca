using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Images;

namespace Trireme.Kubelet.Containers;

/// <summary>An image that is mounted as a volume.</summary>
/// <param name="Image">The image.</param>
/// <param name="Place">Where the runtime has mounted it on the machine; null when nobody asked.</param>
internal readonly record struct ImageVolume(Cri.V1.Image Image, string? Place);

/// <summary>Brings the images that containers mount as volumes (KEP-4639).</summary>
/// <remarks>
/// The runtime mounts an image itself, once for each sandbox, and binds it into containers as a whole: containerd 2.1 has no part of an image. For a <c>subPath</c> it is
/// asked where it has mounted the image, by means of a container that is never started.
/// </remarks>
internal sealed class ImageVolumes(ICri cri, ImageManager images)
{
    private const string Root = "/volumes/";

    /// <summary>The images that a container mounts, by the volume's name; or why it has to wait for one, as it would for its own.</summary>
    /// <exception cref="CriException">The runtime cannot mount an image.</exception>
    public async Task<(IReadOnlyDictionary<string, ImageVolume> Volumes, WaitingReason? Missing)> EnsureAsync(
        Pod pod, Container container, Cri.V1.Image own, string sandboxId, Cri.V1.PodSandboxConfig sandbox, CancellationToken cancellationToken)
    {
        var found = new Dictionary<string, ImageVolume>(StringComparer.Ordinal);
        foreach (var volume in (pod.Spec?.Volumes ?? []).Where(v => v.Image is not null && container.VolumeMounts?.Exists(m => m.Name == v.Name) == true))
        {
            var result = await images.EnsureAsync(pod, volume.Image!.Reference ?? "", volume.Image.PullPolicy, null, sandbox, cancellationToken);
            if (result.Image is null)
            {
                return (found, new WaitingReason(result.Reason, result.Message));
            }

            found[volume.Name!] = new ImageVolume(result.Image, null);
        }

        var parts = container.VolumeMounts?.Where(m => found.ContainsKey(m.Name!) && (m.SubPath is { Length: > 0 } || m.SubPathExpr is { Length: > 0 })).Select(m => m.Name!).Distinct().ToList();
        if (parts is { Count: > 0 })
        {
            await LocateAsync(found, parts, container.Name!, own, sandboxId, sandbox, cancellationToken);
        }

        return (found, null);
    }

    private async Task LocateAsync(
        Dictionary<string, ImageVolume> volumes,
        List<string> names,
        string container,
        Cri.V1.Image own,
        string sandboxId,
        Cri.V1.PodSandboxConfig sandbox,
        CancellationToken cancellationToken)
    {
        // Without the labels of the pod's containers: it is none of them. Under a name of its own: the runtime keeps that of one which a killed kubelet has left.
        var config = new Cri.V1.ContainerConfig
        {
            Metadata = new Cri.V1.ContainerMetadata { Name = $"{container}-volumes-{Guid.NewGuid():N}" },
            Image = new Cri.V1.ImageSpec { Image = own.Id },
            Command = { "/" },
            Linux = new Cri.V1.LinuxContainerConfig { Resources = new Cri.V1.LinuxContainerResources(), SecurityContext = new Cri.V1.LinuxContainerSecurityContext() },
        };
        config.Mounts.AddRange(names.Select(n => new Cri.V1.Mount { ContainerPath = Root + n, Image = new Cri.V1.ImageSpec { Image = volumes[n].Image.Id }, Readonly = true }));
        var id = await cri.CreateContainerAsync(sandboxId, config, sandbox, cancellationToken);
        try
        {
            var sources = await cri.MountSourcesAsync(id, cancellationToken);
            foreach (var name in names)
            {
                volumes[name] = volumes[name] with { Place = sources.GetValueOrDefault(Root + name) };
            }
        }
        finally
        {
            await cri.RemoveContainerAsync(id, CancellationToken.None);
        }
    }
}
