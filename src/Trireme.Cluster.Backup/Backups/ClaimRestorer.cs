using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Backups;

/// <summary>Restores a backup into a new claim, or into one whose data does not exist.</summary>
public sealed class ClaimRestorer(IApiClient client, BackupContext context, BackupRepository repository)
{
    private readonly VolumeObjects _objects = new(client, context.Time);
    private readonly VolumeFactory _factory = new(client, context, repository);

    /// <summary>Whether what a PersistentVolume refers to is gone, as after the loss of all machines.</summary>
    /// <exception cref="BackupException">Its node is in the cluster, but does not answer.</exception>
    public async Task<bool> IsMissingAsync(PersistentVolume volume, CancellationToken cancellationToken)
    {
        if (LocalVolumes.NodeOf(volume) is { } name)
        {
            if (await client.FindAsync<Node>(null, name, cancellationToken) is null)
            {
                return true;
            }

            var node = await context.Nodes.FindAsync(name, cancellationToken);
            return await node.LocateAsync(volume.Metadata.Name!, cancellationToken) != (volume.Spec!.Local?.Path, true);
        }

        var csi = volume.Spec!.Csi!;
        return await context.Replicated.IsMissingAsync(
            context,
            csi.VolumeHandle!,
            csi.VolumeAttributes,
            cancellationToken
        );
    }

    /// <param name="backup">The backup.</param>
    /// <param name="name">The claim.</param>
    /// <param name="cancellationToken">Discards an unfinished volume.</param>
    /// <param name="node">For a local volume; null chooses one.</param>
    /// <exception cref="BackupException">The claim has a volume, or the backup is damaged.</exception>
    public Task RestoreAsync(
        StoredBackup backup,
        NamespacedName name,
        CancellationToken cancellationToken,
        string? node = null
    )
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
            await (claim is null ? CreateAsync(renamed, node, stop) : RefillAsync(renamed, claim, node, stop));
        }
    }

    /// <summary>Replaces a claim whose volume is gone and has no backup, so that its class provisions an empty volume.</summary>
    public async Task EmptyAsync(PersistentVolumeClaim claim, CancellationToken cancellationToken)
    {
        var name = NamespacedName.Of(claim);
        var release = Patch.Merge(
            """{"metadata":{"finalizers":null,"annotations":{"trireme.dev/deletion-protection":null}}}"""u8.ToArray()
        );
        claim.Metadata.Annotations = claim
            .Metadata.Annotations?.Where(a => !a.Key.Contains("kubernetes.io/", StringComparison.Ordinal))
            .ToDictionary();
        (claim.Metadata.Uid, claim.Metadata.ResourceVersion, claim.Spec!.VolumeName, claim.Status) = (
            null,
            null,
            null,
            null
        );

        // No pod can have mounted it. The finalizer may return between the first two requests.
        await client.PatchAsync<PersistentVolumeClaim>(name.Namespace, name.Name, release, null, cancellationToken);
        await client.DeleteAsync<PersistentVolumeClaim>(name.Namespace, name.Name, null, CancellationToken.None);
        if (
            await client.FindAsync<PersistentVolumeClaim>(name.Namespace, name.Name, CancellationToken.None) is
            { Metadata.DeletionTimestamp: not null }
        )
        {
            await client.PatchAsync<PersistentVolumeClaim>(
                name.Namespace,
                name.Name,
                release,
                null,
                CancellationToken.None
            );
        }

        await _objects.CreateAsync(claim, _ => true);
    }

    private async Task CreateAsync(StoredBackup backup, string? node, CancellationToken cancellationToken)
    {
        var source = backup.RequireManifest().Source;
        await PrepareAsync(VolumeObjects.NewClaim(source, null), cancellationToken);
        var volume = (await _factory.CreateLockedAsync(backup, new(null, node), cancellationToken)).Metadata.Name;
        try
        {
            await _objects.CreateAsync(VolumeObjects.NewClaim(source, volume), found =>
                found.Spec?.VolumeName == volume
            );
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            throw new BackupException(
                $"The data is restored in the volume {volume}, but its claim was not created: {e.Message}",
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
        string? node,
        CancellationToken cancellationToken
    )
    {
        var (name, manifest) = (NamespacedName.Of(claim), backup.RequireManifest());
        var found = claim.Spec?.VolumeName is { Length: > 0 } bound
            ? await client.FindAsync<PersistentVolume>(null, bound, cancellationToken)
            : null;
        var volume = found ?? StandIn(claim, manifest.Source);
        if (
            BackupSource.Of(claim, volume) is not { } existing
            || (found is not null && !await IsMissingAsync(found, cancellationToken))
        )
        {
            throw new BackupException($"The claim {name} exists, and is never overwritten: choose another with --into");
        }

        if (
            existing.Handle.Split('/')[0] != manifest.Source.Handle.Split('/')[0]
            || existing.VolumeMode != manifest.Source.VolumeMode
        )
        {
            throw new BackupException($"The claim {name} is for another type of volume: choose another with --into");
        }

        // The claim may have been expanded since the backup.
        var source = manifest.Source with { Capacity = Math.Max(manifest.Source.Capacity, existing.Capacity) };
        var resized = backup with { Manifest = manifest with { Source = source } };
        var before = ModelJson.ToUtf8(volume!.Spec!);
        await (
            existing.Node is null
                ? RefillInCephAsync(resized, volume, cancellationToken)
                : _factory.FillOnNodeAsync(resized, volume, node, cancellationToken)
        );

        // The new data has no backup yet.
        volume.Metadata.Annotations?.Remove(BackupAnnotations.Last);
        volume.Metadata.Annotations?.Remove(ClaimBackups.ProblemAnnotation);
        if (
            found is { Metadata.DeletionTimestamp: null }
            && ModelJson.ToUtf8(volume.Spec!).AsSpan().SequenceEqual(before)
        )
        {
            var cleared = $$"""{"{{BackupAnnotations.Last}}":null,"{{ClaimBackups.ProblemAnnotation}}":null}""";
            await _objects.PatchAsync(existing.Volume, """{"metadata":{"annotations":""" + cleared + "}}");
            return;
        }

        await _objects.ReplaceAsync(volume);
        if (found is not null)
        {
            context.Report($"The volume {existing.Volume} has a new place: delete the pods that were waiting for it");
        }
    }

    /// <summary>For a claim whose PersistentVolume is gone, as in a restored site.</summary>
    private static PersistentVolume? StandIn(PersistentVolumeClaim claim, BackupSource source)
    {
        if (claim.Spec?.VolumeName != source.Volume)
        {
            return null;
        }

        var expanded = claim.Status?.Capacity?.GetValueOrDefault("storage").LongValue ?? 0;
        var volume = VolumeObjects.NewVolume(
            source with
            {
                Capacity = Math.Max(source.Capacity, expanded),
            },
            source.Volume
        );
        volume.Metadata.Labels = source.VolumeLabels;
        volume.Spec!.ClaimRef = VolumeClaims.ReferenceTo(claim);
        if (source.Node is { } node)
        {
            VolumeObjects.PlaceOnNode(volume, node, "");
        }
        else
        {
            VolumeObjects.PlaceInCeph(volume, source.Handle, source.FsType, null);
        }

        return volume;
    }

    private async Task RefillInCephAsync(
        StoredBackup backup,
        PersistentVolume volume,
        CancellationToken cancellationToken
    )
    {
        var csi = volume.Spec!.Csi!;
        if (await context.Replicated.FindAsync(context, csi.VolumeHandle!, cancellationToken) is { } attributes)
        {
            context.Report($"An earlier restore has already filled {csi.VolumeHandle}, which is used as it is");
            csi.VolumeAttributes = attributes.Count > 0 ? attributes : null;
            return;
        }

        csi.VolumeAttributes = await context.Replicated.RestoreAsync(
            context,
            repository,
            backup,
            csi.VolumeHandle!,
            isDrill: false,
            cancellationToken
        ) ?? csi.VolumeAttributes;
    }
}
