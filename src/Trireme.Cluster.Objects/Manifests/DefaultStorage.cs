using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Manifests;

/// <summary>The StorageClass <c>local</c>, by which a claim that names no class gets a volume on the disk of the node where its pod runs.</summary>
internal static class DefaultStorage
{
    public const string Name = "local";
    public const string Note = "trireme.dev/storage-class";

    /// <summary>Makes the class if this cluster has never had it. It is no default where there is another, or where volumes without a class are.</summary>
    /// <param name="client">May do everything.</param>
    /// <param name="settings">The ConfigMap with the cluster's settings.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    /// <exception cref="ApiException">Not found: the cluster is still being set up.</exception>
    public static Task EnsureAsync(IApiClient client, NamespacedName settings, CancellationToken cancellationToken) =>
        MadeOnce.EnsureAsync(client, settings, Note, () => MakeAsync(client, cancellationToken), cancellationToken);

    public static async Task<StorageClass> MakeAsync(IApiClient client, CancellationToken cancellationToken)
    {
        // Where volumes were prepared by hand, claims without a class are for them: with a default class they would get an empty one.
        var classes = await client.ListAsync<StorageClass>(null, null, cancellationToken);
        var volumes = await client.ListAsync<PersistentVolume>(null, null, cancellationToken);
        var hasDefault = classes.Items.Any(VolumeClaims.IsDefault) || volumes.Items.Exists(v => string.IsNullOrEmpty(v.Spec?.StorageClassName));
        return Make(isDefault: !hasDefault);
    }

    private static StorageClass Make(bool isDefault) => new()
    {
        Metadata = new ObjectMeta { Name = Name, Annotations = new() { [VolumeClaims.IsDefaultClass] = isDefault ? "true" : "false" } },
        Provisioner = LocalVolumes.Provisioner,
        VolumeBindingMode = VolumeBindingMode.WaitForFirstConsumer,
        AllowVolumeExpansion = true,
        ReclaimPolicy = PersistentVolumeReclaimPolicy.Delete,
    };
}
