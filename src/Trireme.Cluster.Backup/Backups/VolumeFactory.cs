using System.Globalization;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Backups;

/// <summary>Where a restored volume goes.</summary>
/// <param name="StorageClass">Null for the original's.</param>
/// <param name="Node">For a local volume. Null for the original's, or another if that one is not Ready.</param>
public sealed record VolumePlacement(string? StorageClass, string? Node);

/// <summary>Makes a filled PersistentVolume from a backup, and reserves it for a claim that may not exist yet.</summary>
public sealed class VolumeFactory(IApiClient client, BackupContext context, BackupRepository repository)
{
    private readonly VolumeObjects _objects = new(client, context.Time);
    private readonly ScratchClaims _scratch = new(client, context);

    /// <summary>Whether a PersistentVolume was filled from this backup.</summary>
    private static bool IsFrom(PersistentVolume volume, StoredBackup backup) =>
        BackupAnnotations.TextOf(volume, BackupAnnotations.RestoredFrom) == backup.Name.ToString();

    /// <summary>The class for a restore; null to keep the original's.</summary>
    /// <exception cref="BackupException">It does not exist, or cannot hold the volume.</exception>
    public async Task<StorageClass?> CheckAsync(
        BackupSource source,
        string? className,
        CancellationToken cancellationToken
    )
    {
        if (className is null)
        {
            return null;
        }

        var target = await client.FindAsync<StorageClass>(null, className, cancellationToken)
            ?? throw new BackupException($"There is no StorageClass {className}");
        var isSingleNode = (source.AccessModes ?? []).TrueForAll(mode =>
            mode.StartsWith("ReadWriteOnce", StringComparison.Ordinal)
        );
        var obstacle = target.Provisioner switch
        {
            ReplicatedStorage.Driver when source.Node is null => null,
            _ when source.VolumeMode == PersistentVolumeMode.Block => "it is a block volume",
            LocalVolumes.Provisioner when !isSingleNode => "several nodes use it",
            _ => null,
        };
        return obstacle is null
            ? target
            : throw new BackupException(
                $"The claim {source.Claim} cannot move to the class {className}, because {obstacle}"
            );
    }

    /// <summary>If an interrupted restore has left the volume, that one is returned.</summary>
    public Task<PersistentVolume> CreateAsync(
        StoredBackup backup,
        NamespacedName claim,
        VolumePlacement placement,
        CancellationToken cancellationToken
    )
    {
        var manifest = backup.RequireManifest();
        var renamed = backup with
        {
            Manifest = manifest with
            {
                Source = manifest.Source with { Namespace = claim.Namespace, Claim = claim.Name },
            },
        };
        return BackupLock.Restores.GetAsync(
            client,
            context,
            stop => CreateLockedAsync(renamed, placement, stop),
            cancellationToken
        );
    }

    /// <summary>For the claim that the manifest names. The caller holds <see cref="BackupLock.Restores"/>.</summary>
    internal async Task<PersistentVolume> CreateLockedAsync(
        StoredBackup backup,
        VolumePlacement placement,
        CancellationToken cancellationToken
    )
    {
        var manifest = backup.RequireManifest();
        var target = await CheckAsync(manifest.Source, placement.StorageClass, cancellationToken);
        var source = target is null
            ? manifest.Source
            : manifest.Source with
            {
                StorageClass = target.Metadata.Name,
                ReclaimPolicy = target.ReclaimPolicy,
                MountOptions = target.MountOptions,
            };
        var volumes = await client.ListAsync<PersistentVolume>(null, null, cancellationToken);
        var waiting = volumes.Items.FindAll(volume => IsWaitingFor(volume, source));
        var left = waiting.Find(volume =>
            IsFrom(volume, backup) && volume.Spec!.StorageClassName == source.StorageClass
        );

        // The claim could bind to what an abandoned restore has left.
        foreach (var other in waiting.Where(volume => volume != left))
        {
            await _objects.ReleaseAsync(other.Metadata.Name!);
        }

        if (left is not null)
        {
            return left;
        }

        backup = backup with { Manifest = manifest with { Source = source } };
        var own = source.Node is null ? ReplicatedStorage.Driver : LocalVolumes.Provisioner;
        if ((target?.Provisioner ?? own) == own)
        {
            return await CreateOfSameKindAsync(backup, placement.Node, cancellationToken);
        }

        await _scratch.RemoveAsync(cancellationToken);
        try
        {
            return await ConvertAsync(backup, manifest.Source, target!, placement.Node, cancellationToken);
        }
        finally
        {
            await _scratch.RemoveAsync(CancellationToken.None);
        }
    }

    /// <summary>Restores a local volume's directory, unless an earlier restore has, and points the object at it.</summary>
    internal async Task FillOnNodeAsync(
        StoredBackup backup,
        PersistentVolume volume,
        string? node,
        CancellationToken cancellationToken
    )
    {
        var manifest = backup.RequireManifest();
        using var chunks = await repository.OpenChunksAsync(backup.Name.Series, cancellationToken);
        await chunks.RequireAsync(manifest, cancellationToken);
        await FillOnNodeAsync(
            manifest,
            volume,
            node,
            stop => FileCatalog.ReadArchiveAsync(chunks, manifest, stop),
            cancellationToken
        );
    }

    private static bool IsWaitingFor(PersistentVolume volume, BackupSource source) =>
        volume is { Metadata.DeletionTimestamp: null, Spec.ClaimRef: { Uid: null or "" } claim }
        && (claim.Namespace, claim.Name) == (source.Namespace, source.Claim)
        && BackupAnnotations.TextOf(volume, BackupAnnotations.RestoredFrom) is not null;

    private static PersistentVolume NewVolume(StoredBackup backup)
    {
        var volume = VolumeObjects.NewVolume(backup.RequireManifest().Source, $"pvc-{Guid.NewGuid()}");
        volume.Metadata.Annotations![BackupAnnotations.RestoredFrom] = backup.Name.ToString();
        return volume;
    }

    private async Task<PersistentVolume> CreateOfSameKindAsync(
        StoredBackup backup,
        string? node,
        CancellationToken cancellationToken
    )
    {
        var (source, volume) = (backup.RequireManifest().Source, NewVolume(backup));
        if (source.Node is null)
        {
            var handle = source.HandleFor(volume.Metadata.Name!);
            var attributes = await context.Replicated.RestoreAsync(
                context,
                repository,
                backup,
                handle,
                isDrill: false,
                cancellationToken
            );
            VolumeObjects.PlaceInCeph(volume, handle, source.FsType, attributes);
        }
        else
        {
            await FillOnNodeAsync(backup, volume, node, cancellationToken);
        }

        await _objects.CreateAsync(volume, _ => true);
        return volume;
    }

    private async Task FillOnNodeAsync(
        BackupManifest manifest,
        PersistentVolume volume,
        string? wanted,
        BlockSource archive,
        CancellationToken cancellationToken
    )
    {
        var former = manifest.Source.Node ?? "";
        var name = wanted ?? (await NodeMap.ChooseAsync(client, [former], cancellationToken))[former];
        var node = await context.Nodes.FindAsync(name, cancellationToken);
        var (path, exists) = await node.LocateAsync(volume.Metadata.Name!, cancellationToken);
        if (!exists)
        {
            var request = string.Create(
                CultureInfo.InvariantCulture,
                $"fill/{volume.Metadata.Name}?bytes={manifest.ContentBytes}"
            );
            await node.UploadAsync(request, Counted(archive, manifest.ContentBytes), cancellationToken);
        }

        VolumeObjects.PlaceOnNode(volume, name, path);
    }

    private async Task<PersistentVolume> ConvertAsync(
        StoredBackup backup,
        BackupSource original,
        StorageClass target,
        string? node,
        CancellationToken cancellationToken
    )
    {
        var manifest = backup.RequireManifest();
        using var chunks = await repository.OpenChunksAsync(backup.Name.Series, cancellationToken);
        var archive = original.IsImage
            ? await MountImageAsync(backup, original, cancellationToken)
            : stop => FileCatalog.ReadArchiveAsync(chunks, manifest, stop);
        if (target.Provisioner != LocalVolumes.Provisioner)
        {
            return await FillProvisionedAsync(backup, archive, cancellationToken);
        }

        var volume = NewVolume(backup);
        await FillOnNodeAsync(manifest, volume, node, archive, cancellationToken);
        await _objects.CreateAsync(volume, _ => true);
        return volume;
    }

    /// <summary>Restores an image for a scratch claim, and returns its files.</summary>
    private async Task<BlockSource> MountImageAsync(
        StoredBackup backup,
        BackupSource original,
        CancellationToken cancellationToken
    )
    {
        var (space, name) = ScratchClaims.Source;
        var source = original with
        {
            Namespace = space,
            Claim = name,
            ReclaimPolicy = PersistentVolumeReclaimPolicy.Delete,
        };
        var image = await CreateOfSameKindAsync(
            backup with
            {
                Manifest = backup.RequireManifest() with { Source = source },
            },
            null,
            cancellationToken
        );
        var mount = await _scratch.MountAsync(VolumeObjects.NewClaim(source, image.Metadata.Name), cancellationToken);
        return stop =>
            FrameReader.ToArchiveAsync(token => mount.Node.OpenAsync($"export/{mount.Path}", [], token), stop);
    }

    /// <summary>Has the class provision a volume for a scratch claim, fills it, and hands it over.</summary>
    private async Task<PersistentVolume> FillProvisionedAsync(
        StoredBackup backup,
        BlockSource archive,
        CancellationToken cancellationToken
    )
    {
        var manifest = backup.RequireManifest();

        // Nothing holds a local volume to its size, and a file system needs space of its own.
        var bytes = manifest.ContentBytes ?? 0;
        var neededMebibytes = (bytes * 5 / 4 >> 20) + (bytes > 128 << 20 ? 128 : 16);
        var (space, name) = ScratchClaims.Target;
        var scratch = manifest.Source with
        {
            Namespace = space,
            Claim = name,
            Capacity = Math.Max(manifest.Source.Capacity, neededMebibytes << 20),
        };
        var mount = await _scratch.MountAsync(VolumeObjects.NewClaim(scratch, null), cancellationToken);
        await mount.Node.UploadAsync($"fill/{mount.Path}", Counted(archive, manifest.ContentBytes), cancellationToken);
        await _scratch.UnmountAsync(ScratchClaims.Target, cancellationToken);
        var claim = new JsonObject
        {
            ["namespace"] = manifest.Source.Namespace,
            ["name"] = manifest.Source.Claim,
            ["uid"] = null,
            ["resourceVersion"] = null,
        };
        var handover = new JsonObject
        {
            ["metadata"] = new JsonObject
            {
                ["annotations"] = new JsonObject { [BackupAnnotations.RestoredFrom] = backup.Name.ToString() },
            },
            ["spec"] = new JsonObject { ["claimRef"] = claim },
        };
        await _objects.PatchAsync(mount.Volume, handover.ToJsonString());
        return await client.GetAsync<PersistentVolume>(null, mount.Volume, cancellationToken);
    }

    private BlockSource Counted(BlockSource archive, long? total)
    {
        var (sent, reported) = (0L, context.Time.GetTimestamp());
        return stop => archive(stop).Select(Count);

        ReadOnlyMemory<byte> Count(ReadOnlyMemory<byte> block)
        {
            sent += block.Length;
            if (context.Time.GetElapsedTime(reported) > TimeSpan.FromSeconds(10))
            {
                reported = context.Time.GetTimestamp();
                context.Report(
                    $"Copied {StoredBackup.Size(sent)}{(total is null ? "" : $" of {StoredBackup.Size(total)}")}"
                );
            }

            return block;
        }
    }
}
