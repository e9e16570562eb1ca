using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;

namespace Trireme.Cluster.StorageSetup;

/// <summary>Gives an orphaned volume a PersistentVolume, which the usual controllers then bind or delete.</summary>
public sealed class OrphanAdmin(IApiClient client, TimeProvider time)
{
    /// <summary>The orphans of the last scan that still have no PersistentVolume.</summary>
    /// <exception cref="PhaseException">Ceph cannot say which volumes exist.</exception>
    public async Task<List<OrphanedVolume>> ListAsync(CancellationToken cancellationToken)
    {
        var report = await new StorageAdmin(client, time, _ => { }).ReportAsync(cancellationToken);
        if (report.Error is not null || report.CopySets.Any(set => !set.Active))
        {
            throw new PhaseException($"Cannot list volumes, because replicated storage is {report.Summary}");
        }

        var volumes = await client.Confirmed().ListAsync<PersistentVolume>(null, null, cancellationToken);
        var known = volumes.Items.Select(volume => volume.Spec?.Csi?.VolumeHandle).ToHashSet();
        return [.. report.Orphans.Where(orphan => !known.Contains(orphan.Handle))];
    }

    /// <summary>Creates a claim for an orphan, by default under its former NAMESPACE/NAME, which it returns.</summary>
    public async Task<string> AdoptAsync(string handle, string? claimName, CancellationToken cancellationToken)
    {
        var orphan = await FindAsync(handle, cancellationToken);
        if ((claimName ?? orphan.Claim)?.Split('/') is not [{ Length: > 0 } @namespace, { Length: > 0 } name])
        {
            throw new PhaseException("Name the new claim with --claim NAMESPACE/NAME");
        }

        // The claim comes first: a volume whose claim could not be created would no longer be listed as an orphan.
        var volume = VolumeOf(orphan, "Retain");
        var claim = await client.FindAsync<PersistentVolumeClaim>(@namespace, name, cancellationToken)
            ?? await client.CreateAsync(ClaimFor(volume, @namespace, name), cancellationToken);
        if (claim.Spec?.VolumeName != volume.Metadata.Name)
        {
            throw new PhaseException($"Claim {@namespace}/{name} exists already: choose another with --claim");
        }

        volume.Spec!.ClaimRef = VolumeClaims.ReferenceTo(claim);
        await client.CreateAsync(volume, cancellationToken);
        return $"{@namespace}/{name}";
    }

    /// <summary>Has an orphan deleted, like a volume whose claim is gone.</summary>
    public async Task DeleteAsync(string handle, CancellationToken cancellationToken)
    {
        var volume = VolumeOf(await FindAsync(handle, cancellationToken), "Delete");
        volume.Spec!.ClaimRef = VolumeClaims.ReferenceTo(ClaimFor(volume, "kube-system", "deleted-orphan"));
        volume.Metadata.Annotations![VolumeReclaim.DeleteOrphanAnnotation] = "true";
        volume.Spec.ClaimRef.Uid = Guid.NewGuid().ToString();
        await client.CreateAsync(volume, cancellationToken);
    }

    private async Task<OrphanedVolume> FindAsync(string handle, CancellationToken cancellationToken) =>
        (await ListAsync(cancellationToken)).Find(orphan => orphan.Handle == handle)
        ?? throw new PhaseException($"{handle} is not an orphaned volume: see 'trireme storage orphans list'");

    // The name follows from the handle, so that concurrent commands cannot both take a volume.
    private static PersistentVolume VolumeOf(OrphanedVolume orphan, string reclaimPolicy) =>
        new()
        {
            Metadata = new()
            {
                Name = orphan.Handle.Split('/')[^1].Replace('_', '-').ToLowerInvariant(),
                Annotations = new() { [LocalVolumes.ProvisionedBy] = ReplicatedStorage.Driver },
            },
            Spec = new()
            {
                StorageClassName = ReplicatedStorage.StorageClass,
                PersistentVolumeReclaimPolicy = reclaimPolicy,
                AccessModes = [orphan.Path is null ? "ReadWriteOnce" : "ReadWriteMany"],
                VolumeMode = orphan.Block ? PersistentVolumeMode.Block : PersistentVolumeMode.Filesystem,
                Capacity = new() { ["storage"] = Quantity.Of(Math.Max(orphan.Bytes, 1), QuantityFormat.BinarySI) },
                Csi = new()
                {
                    Driver = ReplicatedStorage.Driver,
                    VolumeHandle = orphan.Handle,
                    VolumeAttributes = orphan.Path is null ? null : new() { [CephNames.PathAttribute] = orphan.Path },
                },
            },
        };

    private static PersistentVolumeClaim ClaimFor(PersistentVolume volume, string @namespace, string name) =>
        new()
        {
            Metadata = new() { Namespace = @namespace, Name = name },
            Spec = new()
            {
                StorageClassName = ReplicatedStorage.StorageClass,
                VolumeName = volume.Metadata.Name,
                AccessModes = volume.Spec!.AccessModes,
                VolumeMode = volume.Spec.VolumeMode,
                Resources = new() { Requests = volume.Spec.Capacity },
            },
        };
}
