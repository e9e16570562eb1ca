using System.Net;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Backups;

/// <summary>Writes the claims and PersistentVolumes of restored data.</summary>
internal sealed class VolumeObjects(IApiClient client, TimeProvider time)
{
    public static PersistentVolumeClaim NewClaim(BackupSource source, string? volume) =>
        new()
        {
            Metadata = new()
            {
                Namespace = source.Namespace,
                Name = source.Claim,
                Labels = source.Labels,
                Annotations = source.Annotations,
            },
            Spec = new()
            {
                AccessModes = source.AccessModes,
                Resources = new() { Requests = CapacityOf(source) },
                StorageClassName = source.StorageClass ?? "",
                VolumeMode = source.VolumeMode,
                VolumeName = volume,
            },
        };

    /// <summary>A PersistentVolume that is reserved for the claim, and has no place yet.</summary>
    public static PersistentVolume NewVolume(BackupSource source, string name) =>
        new()
        {
            Metadata = new() { Name = name, Annotations = [] },
            Spec = new()
            {
                AccessModes = source.AccessModes,
                Capacity = CapacityOf(source),
                ClaimRef = new() { Namespace = source.Namespace, Name = source.Claim },
                MountOptions = source.MountOptions,
                PersistentVolumeReclaimPolicy = source.ReclaimPolicy,
                StorageClassName = source.StorageClass,
                VolumeMode = source.VolumeMode,
            },
        };

    public static void PlaceInCeph(
        PersistentVolume volume,
        string handle,
        string? fsType,
        Dictionary<string, string>? attributes
    )
    {
        (volume.Metadata.Annotations ??= [])[LocalVolumes.ProvisionedBy] = ReplicatedStorage.Driver;
        volume.Spec!.Csi = new()
        {
            Driver = ReplicatedStorage.Driver,
            VolumeHandle = handle,
            FsType = fsType,
            VolumeAttributes = attributes,
        };
    }

    public static void PlaceOnNode(PersistentVolume volume, string node, string path)
    {
        var model = LocalVolumes.Make(new(), node, path, "");
        (volume.Spec!.Local, volume.Spec.NodeAffinity) = (model.Spec!.Local, model.Spec.NodeAffinity);
        foreach (var (key, value) in model.Metadata.Annotations!)
        {
            (volume.Metadata.Annotations ??= [])[key] = value;
        }
    }

    /// <summary>Replaces a PersistentVolume, whose place is immutable. Its claim binds again by itself.</summary>
    public async Task ReplaceAsync(PersistentVolume volume)
    {
        var name = volume.Metadata.Name!;
        await PatchAsync(name, """{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}""");
        await InsistAsync(stop => client.DeleteAsync<PersistentVolume>(null, name, null, stop));
        await PatchAsync(name, """{"metadata":{"finalizers":null}}""");
        volume.Metadata = new()
        {
            Name = name,
            Labels = volume.Metadata.Labels,
            Annotations = volume.Metadata.Annotations,
        };
        volume.Status = null;
        await CreateAsync(volume, found => found.Metadata.DeletionTimestamp is null);
    }

    /// <summary>Makes an unused volume look as if its claim were deleted, so that its provisioner erases it.</summary>
    public Task ReleaseAsync(string name) =>
        PatchAsync(
            name,
            $$"""
            {"metadata": {"annotations": {"{{VolumeReclaim.DeleteOrphanAnnotation}}": "true"} },
            "spec": {"persistentVolumeReclaimPolicy": "Delete", "claimRef": {"uid": "{{name["pvc-".Length..]}}"} } }
            """
        );

    /// <summary>Merges a patch into a PersistentVolume, if that exists.</summary>
    public async Task PatchAsync(string name, string json)
    {
        try
        {
            var patch = Patch.Merge(System.Text.Encoding.UTF8.GetBytes(json));
            await InsistAsync(stop => client.PatchAsync<PersistentVolume>(null, name, patch, null, stop));
        }
        catch (ApiException e) when (e.IsNotFound)
        {
            // No finalizer held it.
        }
    }

    // An attempt whose response was lost may have created it.
    public async Task CreateAsync<T>(T wanted, Func<T, bool> isOurs)
        where T : class, IKubernetesObject<T>
    {
        try
        {
            await InsistAsync(stop => client.CreateAsync(wanted, stop));
        }
        catch (ApiException e) when (e.IsAlreadyExists)
        {
            var metadata = wanted.Metadata;
            if (!isOurs(await client.GetAsync<T>(metadata.Namespace, metadata.Name!, CancellationToken.None)))
            {
                throw;
            }
        }
    }

    // Once the data is there, neither Ctrl-C nor a short outage of the API may leave it without its claim.
    public async Task InsistAsync(Func<CancellationToken, Task> write)
    {
        const int Attempts = 15;
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await write(CancellationToken.None);
                return;
            }
            catch (Exception e)
                when (attempt < Attempts
                    && e is ApiUnavailableException or ApiException { Code: >= HttpStatusCode.InternalServerError }
                )
            {
                await Task.Delay(TimeSpan.FromSeconds(Math.Min(attempt - 1, 2)), time, CancellationToken.None);
            }
        }
    }

    private static Dictionary<string, Quantity> CapacityOf(BackupSource source) =>
        new() { ["storage"] = Quantity.Of(source.Capacity, QuantityFormat.BinarySI) };
}
