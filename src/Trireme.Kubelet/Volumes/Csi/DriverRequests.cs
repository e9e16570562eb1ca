using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Kubelet.Objects;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>Makes the requests that carry secrets and tokens.</summary>
/// <remarks>Each fails with a <see cref="VolumeException"/> when a Secret is missing, and as the API does when one cannot be had.</remarks>
internal sealed class DriverRequests(PodObjects objects)
{
    private const string Prefix = "csi.storage.k8s.io/";

    public async Task<NodeStageVolumeRequest> StageAsync(PodVolume volume, Publication publication, Driver driver, CancellationToken cancellationToken) => new()
    {
        VolumeId = publication.Handle,
        PublishContext = { publication.Context ?? [] },
        StagingTargetPath = driver.PathOf(publication.Staging),
        VolumeCapability = volume.CapabilityFor(driver),
        Secrets = { await SecretsAsync(volume.Pod, volume.Source.NodeStageSecretRef, cancellationToken) },
        VolumeContext = { volume.Source.VolumeAttributes ?? [] },
    };

    public async Task<NodePublishVolumeRequest> PublishAsync(PodVolume volume, Publication publication, Driver driver, CSIDriverSpec settings, CancellationToken cancellationToken)
    {
        var pod = volume.Pod;
        var request = new NodePublishVolumeRequest
        {
            VolumeId = publication.Handle,
            PublishContext = { publication.Context ?? [] },
            StagingTargetPath = driver.PathOf(publication.Staging),
            TargetPath = driver.PathOf(publication.Target),
            VolumeCapability = volume.CapabilityFor(driver),
            Readonly = volume.IsReadOnly,
            Secrets = { await SecretsAsync(pod, volume.Source.NodePublishSecretRef, cancellationToken) },
            VolumeContext = { volume.Source.VolumeAttributes ?? [] },
        };

        // Over what the pod's author wrote: drivers decide by these who may have what.
        if (settings.PodInfoOnMount == true)
        {
            request.VolumeContext[Prefix + "pod.name"] = pod.Name();
            request.VolumeContext[Prefix + "pod.namespace"] = pod.Namespace();
            request.VolumeContext[Prefix + "pod.uid"] = pod.Uid();
            request.VolumeContext[Prefix + "serviceAccount.name"] = pod.Spec?.ServiceAccountName ?? "";
            request.VolumeContext[Prefix + "ephemeral"] = volume.Persistent is null ? "true" : "false";
        }

        if (settings.TokenRequests is { Count: > 0 } wanted)
        {
            var tokens = new JsonObject();
            foreach (var each in wanted)
            {
                var token = await objects.GetTokenStatusAsync(pod, each.Audience is { Length: > 0 } audience ? audience : null, each.ExpirationSeconds ?? 3600, cancellationToken);
                tokens[each.Audience ?? ""] = new JsonObject
                {
                    ["token"] = token.Token,
                    ["expirationTimestamp"] = token.ExpirationTimestamp?.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture),
                };
            }

            (settings.ServiceAccountTokenInSecrets == true ? request.Secrets : request.VolumeContext)[Prefix + "serviceAccount.tokens"] = tokens.ToJsonString();
        }

        return request;
    }

    public async Task<NodeExpandVolumeRequest> ExpandAsync(PodVolume volume, Publication publication, Driver driver, long bytes, CancellationToken cancellationToken) => new()
    {
        VolumeId = publication.Handle,
        VolumePath = driver.PathOf(publication.Target),
        StagingTargetPath = driver.PathOf(publication.Staging),
        CapacityRange = new CapacityRange { RequiredBytes = bytes },
        VolumeCapability = volume.CapabilityFor(driver),
        Secrets = { await SecretsAsync(volume.Pod, volume.Source.NodeExpandSecretRef, cancellationToken) },
    };

    private async Task<Dictionary<string, string>> SecretsAsync(Pod pod, SecretReference? reference, CancellationToken cancellationToken)
    {
        if (reference is not { Name: { Length: > 0 } name })
        {
            return [];
        }

        var @namespace = reference.Namespace is { Length: > 0 } given ? given : pod.Namespace();
        var secret = await objects.FindSecretAsync(pod, @namespace, name, cancellationToken) ?? throw new VolumeException($"secret \"{name}\" not found in namespace \"{@namespace}\"");
        return (secret.Data ?? []).ToDictionary(d => d.Key, d => Encoding.UTF8.GetString(d.Value), StringComparer.Ordinal);
    }
}
