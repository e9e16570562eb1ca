using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Rebalancing;

/// <summary>The pod through which a node pulls the images of another, which must have been read whole.</summary>
/// <remarks>
/// With a pod, pull secrets and credential providers work as usual. It has no
/// volumes, and a command that does not exist: nothing of the application may run a second time.
/// </remarks>
internal static class PrefetchPod
{
    public const string Label = "trireme.dev/prefetch-for";

    private const string NoCommand = "/trireme-only-pulls-this-image";

    public static Pod For(Pod pod, string node)
    {
        var spec = pod.Spec!;
        var suffix = Convert.ToHexStringLower(
            SHA256.HashData(Encoding.UTF8.GetBytes($"{pod.Metadata.Uid} {node}")),
            0,
            6
        );
        var containers = spec.Containers!.Concat(spec.InitContainers ?? []).DistinctBy(container => container.Image);
        return new Pod
        {
            Metadata = new()
            {
                Namespace = pod.Metadata.Namespace,
                Name = $"prefetch-{suffix}",
                Labels = new() { [Label] = pod.Metadata.Uid! },
                OwnerReferences =
                [
                    new()
                    {
                        ApiVersion = "v1",
                        Kind = "Pod",
                        Name = pod.Metadata.Name,
                        Uid = pod.Metadata.Uid,
                        Controller = true,
                    },
                ],
            },
            Spec = new()
            {
                NodeName = node,
                RestartPolicy = "Never",
                TerminationGracePeriodSeconds = 0,
                AutomountServiceAccountToken = false,
                ServiceAccountName = spec.ServiceAccountName,
                ImagePullSecrets = spec.ImagePullSecrets,
                SecurityContext = spec.SecurityContext,
                Tolerations = spec.Tolerations,
                Containers =
                [
                    .. containers.Select(container => new Container
                    {
                        Name = container.Name,
                        Image = container.Image,
                        ImagePullPolicy = container.ImagePullPolicy,
                        SecurityContext = container.SecurityContext,
                        Command = [NoCommand],
                    }),
                ],
            },
        };
    }
}
