using System.Net;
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

    /// <summary>Whether Ceph lacks what a PersistentVolume refers to, as after the loss of all machines.</summary>
    public async Task<bool> IsMissingAsync(PersistentVolume volume, CancellationToken cancellationToken)
    {
        var handle = BackupSource.HandleOf(volume)!.Value;
        var path = volume.Spec!.Csi!.VolumeAttributes?.GetValueOrDefault(CephNames.PathAttribute) ?? "";
        if (await FindCompleteAsync(handle, cancellationToken) is not { } identity)
        {
            return true;
        }

        // A restored subvolume has the old name, but another directory in it.
        return handle.Kind == VolumeKind.CephFs
            && path != identity
            && Path.GetDirectoryName(path) == Path.GetDirectoryName(identity);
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
            await CreateObjectAsync(NewVolume(source, handle, attributes), found =>
                BackupSource.HandleOf(found) == handle
            );
            await CreateObjectAsync(claim, found => found.Spec?.VolumeName == handle.Name);
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            throw new BackupException(
                $"The data is restored in {handle}, but its claim was not created: {e.Message}. "
                    + "See 'kubectl get pv' and 'trireme storage orphans list'",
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
        if (BackupSource.Of(claim, volume) is not { } existing || !await IsMissingAsync(volume!, cancellationToken))
        {
            throw new BackupException($"The claim {name} exists, and is never overwritten: choose another with --into");
        }

        var (manifest, handle) = (backup.RequireManifest(), existing.ParseHandle());
        if (handle.Kind != manifest.Source.ParseHandle().Kind || existing.VolumeMode != manifest.Source.VolumeMode)
        {
            throw new BackupException($"The claim {name} is for another type of volume: choose another with --into");
        }

        if (handle.Kind == VolumeKind.CephFs && await FindCompleteAsync(handle, cancellationToken) is { } path)
        {
            context.Report($"An earlier restore has already filled {handle}, which is used as it is");
            await RelinkAsync(volume!, new() { [CephNames.PathAttribute] = path });
            return;
        }

        // The claim may have been expanded since the backup.
        var source = manifest.Source with { Capacity = Math.Max(manifest.Source.Capacity, existing.Capacity) };
        var resized = backup with { Manifest = manifest with { Source = source } };
        if (await _volumes.RestoreAsync(repository, resized, handle, cancellationToken) is { } attributes)
        {
            await RelinkAsync(volume!, attributes);
        }
    }

    private async Task<string?> FindCompleteAsync(VolumeHandle volume, CancellationToken cancellationToken) =>
        await VolumeRestorer.UnfinishedAsync(context.Ceph, cancellationToken) == volume
            ? null
            : await context.TransferOf(volume).FindIdentityAsync(volume, cancellationToken);

    // The attributes of a PersistentVolume are immutable, so it is replaced. Its claim binds again by itself.
    private async Task RelinkAsync(PersistentVolume volume, Dictionary<string, string> attributes)
    {
        var name = volume.Metadata.Name!;
        await PatchAsync("""{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}"""u8.ToArray());
        await InsistAsync(stop => client.DeleteAsync<PersistentVolume>(null, name, null, stop));
        await PatchAsync("""{"metadata":{"finalizers":null}}"""u8.ToArray());
        volume.Metadata = new()
        {
            Name = name,
            Labels = volume.Metadata.Labels,
            Annotations = volume.Metadata.Annotations,
        };
        volume.Spec!.Csi!.VolumeAttributes = attributes;
        volume.Status = null;
        await CreateObjectAsync(volume, found => found.Metadata.DeletionTimestamp is null);
        context.Report($"The volume {name} has a new path: delete the pods that were waiting for it");

        async Task PatchAsync(byte[] patch)
        {
            try
            {
                await InsistAsync(stop =>
                    client.PatchAsync<PersistentVolume>(null, name, Patch.Merge(patch), null, stop)
                );
            }
            catch (ApiException e) when (e.IsNotFound)
            {
                // No finalizer held it.
            }
        }
    }

    // An attempt whose response was lost may have created it.
    private async Task CreateObjectAsync<T>(T wanted, Func<T, bool> isOurs)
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
    private async Task InsistAsync(Func<CancellationToken, Task> write)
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
                await Task.Delay(TimeSpan.FromSeconds(Math.Min(attempt - 1, 2)), context.Time, CancellationToken.None);
            }
        }
    }
}
