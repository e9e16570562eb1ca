using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;

namespace Trireme.Cluster.Backups;

/// <summary>Restores a backup into a new claim, or into one whose volume does not exist in Ceph.</summary>
public sealed class ClaimRestorer(IApiClient client, BackupContext context, BackupRepository repository)
{
    private readonly VolumeRestorer _volumes = new(context);

    /// <summary>Whether Ceph lacks the volume, as after restoring an etcd snapshot on new machines.</summary>
    public async Task<bool> IsMissingAsync(BackupSource source, CancellationToken cancellationToken)
    {
        var volume = source.ParseHandle();
        return await context.TransferOf(volume).FindIdentityAsync(volume, cancellationToken) is null
            || await VolumeRestorer.UnfinishedAsync(context.Ceph, cancellationToken) == volume;
    }

    /// <exception cref="BackupException">The claim has a volume, or the backup is damaged.</exception>
    public Task RestoreAsync(StoredBackup backup, NamespacedName name, CancellationToken cancellationToken)
    {
        var manifest = backup.RequireManifest();
        var source = manifest.Source with { Namespace = name.Namespace, Claim = name.Name };
        if (BackupChoice.ClaimOf(backup) != name)
        {
            // Helm and operators would take the copy for theirs.
            source = source with { Labels = null, Annotations = null };
        }

        var renamed = backup with { Manifest = manifest with { Source = source } };
        return BackupLock.Restores.RunAsync(client, context, RunAsync, cancellationToken);

        async Task RunAsync(CancellationToken stop)
        {
            var claim = await client.FindAsync<PersistentVolumeClaim>(name.Namespace, name.Name, stop);
            await (claim is null ? CreateAsync(renamed, stop) : RefillAsync(renamed, claim, stop));
        }
    }

    private static Dictionary<string, Quantity> CapacityOf(BackupSource source) =>
        new() { ["storage"] = Quantity.Of(source.Capacity, QuantityFormat.BinarySI) };

    private static PersistentVolumeClaim NewClaim(BackupSource source, VolumeHandle handle) =>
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
                VolumeName = handle.Name,
            },
        };

    private static PersistentVolume NewVolume(
        BackupSource source,
        VolumeHandle handle,
        Dictionary<string, string>? attributes
    ) =>
        new()
        {
            Metadata = new()
            {
                Name = handle.Name,
                Annotations = new() { [LocalVolumes.ProvisionedBy] = ReplicatedStorage.Driver },
            },
            Spec = new()
            {
                AccessModes = source.AccessModes,
                Capacity = CapacityOf(source),
                ClaimRef = new() { Namespace = source.Namespace, Name = source.Claim },
                Csi = new()
                {
                    Driver = ReplicatedStorage.Driver,
                    VolumeHandle = handle.ToString(),
                    FsType = source.FsType,
                    VolumeAttributes = attributes,
                },
                MountOptions = source.MountOptions,
                PersistentVolumeReclaimPolicy = source.ReclaimPolicy,
                StorageClassName = source.StorageClass,
                VolumeMode = source.VolumeMode,
            },
        };

    private async Task CreateAsync(StoredBackup backup, CancellationToken cancellationToken)
    {
        var source = backup.RequireManifest().Source;
        var handle = source.ParseHandle() with { Name = $"pvc-{Guid.NewGuid()}" };
        var claim = NewClaim(source, handle);
        await PrepareAsync(claim, cancellationToken);
        var attributes = await _volumes.RestoreAsync(repository, backup, handle, cancellationToken);
        try
        {
            await client.CreateAsync(NewVolume(source, handle, attributes), CancellationToken.None);
            await client.CreateAsync(claim, CancellationToken.None);
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            throw new BackupException(
                $"The data is restored in {handle}, but its claim was not created: {e.Message}. "
                    + "See 'kubectl get pv' and 'trireme storage orphans ls'",
                e
            );
        }
    }

    // A quota or policy should refuse the claim before hours of copying.
    private async Task PrepareAsync(PersistentVolumeClaim claim, CancellationToken cancellationToken)
    {
        var name = claim.Metadata.Namespace!;
        if (await client.FindAsync<Namespace>(null, name, cancellationToken) is null)
        {
            await client.CreateAsync(new Namespace { Metadata = new() { Name = name } }, cancellationToken);
            context.Report($"Created the namespace {name}");
        }

        var path = $"/api/v1/namespaces/{Uri.EscapeDataString(name)}/persistentvolumeclaims?dryRun=All";
        using var response = await client.SendAsync(
            HttpMethod.Post,
            path,
            ModelJson.ToUtf8(claim),
            "application/json",
            cancellationToken
        );
        if (!response.IsSuccessStatusCode)
        {
            throw ApiException.From(
                response.StatusCode,
                await response.Content.ReadAsByteArrayAsync(cancellationToken)
            );
        }
    }

    private async Task RefillAsync(
        StoredBackup backup,
        PersistentVolumeClaim claim,
        CancellationToken cancellationToken
    )
    {
        var name = NamespacedName.Of(claim);
        var volume = claim.Spec?.VolumeName is { Length: > 0 } bound
            ? await client.FindAsync<PersistentVolume>(null, bound, cancellationToken)
            : null;
        if (BackupSource.Of(claim, volume) is not { } existing || !await IsMissingAsync(existing, cancellationToken))
        {
            throw new BackupException($"The claim {name} exists, and is never overwritten: choose another with --into");
        }

        var (manifest, handle) = (backup.RequireManifest(), existing.ParseHandle());
        if (handle.Kind != manifest.Source.ParseHandle().Kind || existing.VolumeMode != manifest.Source.VolumeMode)
        {
            throw new BackupException($"The claim {name} is for another type of volume: choose another with --into");
        }

        // The claim may have been expanded since the backup.
        var source = manifest.Source with { Capacity = Math.Max(manifest.Source.Capacity, existing.Capacity) };
        var resized = backup with { Manifest = manifest with { Source = source } };
        if (await _volumes.RestoreAsync(repository, resized, handle, cancellationToken) is { } attributes)
        {
            await ReplaceAsync(volume!, attributes, CancellationToken.None);
            context.Report($"The volume of {name} has a new path: delete the pods that were waiting for it");
        }
    }

    // The attributes of a PersistentVolume are immutable. Its claim binds to the replacement by itself.
    private async Task ReplaceAsync(
        PersistentVolume volume,
        Dictionary<string, string> attributes,
        CancellationToken cancellationToken
    )
    {
        var name = volume.Metadata.Name!;
        await PatchAsync("""{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}"""u8.ToArray());
        await client.DeleteAsync<PersistentVolume>(null, name, null, cancellationToken);
        await PatchAsync("""{"metadata":{"finalizers":null}}"""u8.ToArray());
        volume.Metadata = new()
        {
            Name = name,
            Labels = volume.Metadata.Labels,
            Annotations = volume.Metadata.Annotations,
        };
        volume.Spec!.Csi!.VolumeAttributes = attributes;
        volume.Status = null;
        await client.CreateAsync(volume, cancellationToken);

        async Task PatchAsync(byte[] patch)
        {
            try
            {
                await client.PatchAsync<PersistentVolume>(null, name, Patch.Merge(patch), null, cancellationToken);
            }
            catch (ApiException e) when (e.IsNotFound)
            {
                // No finalizer held it.
            }
        }
    }
}
