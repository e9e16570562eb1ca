using System.Net;
using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Cluster.Backups;

namespace Trireme.Cluster.Health;

/// <summary>Compares the volumes in Ceph with the PersistentVolumes. It changes neither.</summary>
internal sealed class VolumeScan(IApiClient client, CephClient ceph)
{
    // The report must fit in a ConfigMap.
    private const int MaxOrphans = 1000;
    private const int MaxWarnings = 50;

    private readonly IApiClient _api = client.Confirmed();
    private readonly RbdImages _images = new(ceph);
    private readonly Dictionary<VolumeHandle, OrphanedVolume> _orphans = [];

    public IReadOnlyList<OrphanedVolume> Orphans =>
        [.. _orphans.Values.OrderBy(orphan => orphan.Handle, StringComparer.Ordinal)];

    public IReadOnlyList<string> Warnings { get; private set; } = [];

    /// <summary>Updates the results. A cancelled scan keeps the orphans that it has described.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        // Provisioning goes from claim to image to PersistentVolume. Reading in reverse raises no alarm about it.
        var listed = await _api.ListAsync<PersistentVolume>(null, null, cancellationToken);
        var volumes = listed.Items.Where(volume => volume.Spec?.Csi?.Driver == ReplicatedStorage.Driver).ToList();
        var present = await ListAsync(cancellationToken);
        Warnings = [.. volumes.Select(volume => ProblemOf(volume, present)).OfType<string>().Take(MaxWarnings)];

        var known = volumes.Select(volume => volume.Spec!.Csi!.VolumeHandle).ToHashSet();
        var unknown = present.Where(handle => !known.Contains(handle.ToString())).ToList();
        if (unknown.Count > 0)
        {
            await RemoveOwnedAsync(unknown, cancellationToken);
        }

        _orphans.Keys.Except(unknown).ToList().ForEach(handle => _orphans.Remove(handle));
        foreach (var handle in unknown.Except(_orphans.Keys).Take(MaxOrphans - _orphans.Count).ToList())
        {
            try
            {
                var orphan =
                    handle.Kind == VolumeKind.Rbd
                        ? await DescribeImageAsync(handle, cancellationToken)
                        : await DescribeSubvolumeAsync(handle, cancellationToken);
                if (orphan is not null)
                {
                    _orphans[handle] = orphan;
                }
            }
            catch (CephException error) when (error.IsNotFound || error.Errno == CephException.TryAgain)
            {
                // It was deleted meanwhile, or is still being cloned.
            }
        }
    }

    private static string? ProblemOf(PersistentVolume volume, HashSet<VolumeHandle> present)
    {
        if (volume is not { Status.Phase: "Bound", Spec.ClaimRef: { } claim })
        {
            return null;
        }

        var problem =
            VolumeHandle.Parse(volume.Spec.Csi!.VolumeHandle) is { } handle && present.Contains(handle)
                ? volume.Metadata.Annotations?.GetValueOrDefault(ClaimBackups.ProblemAnnotation)
                : "its volume does not exist in Ceph; restore it from a backup, or delete the claim";
        return problem is null ? null : $"claim {claim.Namespace}/{claim.Name}: {problem}";
    }

    private async Task<HashSet<VolumeHandle>> ListAsync(CancellationToken cancellationToken)
    {
        var handles = (await _images.ListAsync(cancellationToken)).Select(name => $"rbd/{name}").ToList();
        var fileSystems = await ceph.QueryAsync(new("fs ls"), cancellationToken);
        if (fileSystems.EnumerateArray().Any(fileSystem => Text(fileSystem, "name") == CephNames.FileSystem))
        {
            var command = new CephCommand("fs subvolume ls") { ["vol_name"] = CephNames.FileSystem };
            var subvolumes = await ceph.QueryAsync(command, cancellationToken);
            handles.AddRange(subvolumes.EnumerateArray().Select(subvolume => $"cephfs/{Text(subvolume, "name")}"));
        }

        return [.. handles.Select(VolumeHandle.Parse).OfType<VolumeHandle>()];
    }

    /// <summary>Removes what belongs to a new claim, a VolumeSnapshot, the trash, a restore or a drill.</summary>
    private async Task RemoveOwnedAsync(List<VolumeHandle> handles, CancellationToken cancellationToken)
    {
        var restoring = await VolumeRestorer.UnfinishedAsync(ceph, cancellationToken);
        var drilling = await VolumeRestorer.DrilledAsync(ceph, cancellationToken);
        var deleted = await new DeletedVolumes(ceph).ListAsync(cancellationToken);
        handles.RemoveAll(handle => handle == drilling || deleted.ContainsValue(handle));
        var claims = await _api.ListAsync<PersistentVolumeClaim>(null, null, cancellationToken);
        var claimed = claims
            .Items.Where(claim => claim.Status?.Phase != "Lost")
            .Select(claim => $"pvc-{claim.Metadata.Uid}")
            .ToHashSet();
        handles.RemoveAll(handle => claimed.Contains(handle.Name) || handle == restoring);
        if (!handles.Exists(IsSnapshot))
        {
            return;
        }

        const string Contents = "/apis/snapshot.storage.k8s.io/v1/volumesnapshotcontents";
        using var response = await _api.SendAsync(HttpMethod.Get, Contents, null, null, cancellationToken);
        if (response.StatusCode != HttpStatusCode.NotFound)
        {
            // The UID is in a content's snapshot reference from the start, or in its handle if it was imported.
            var contents = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(cancellationToken);
            handles.RemoveAll(handle =>
                IsSnapshot(handle)
                && contents.Contains(handle.Name[SnapshotHandle.Prefix.Length..], StringComparison.Ordinal)
            );
        }

        static bool IsSnapshot(VolumeHandle handle) =>
            handle.Name.StartsWith(SnapshotHandle.Prefix, StringComparison.Ordinal);
    }

    private async Task<OrphanedVolume> DescribeImageAsync(VolumeHandle handle, CancellationToken cancellationToken)
    {
        var image = await ceph.QueryRbdAsync(["info", handle.ImageSpec], cancellationToken);
        var metadata = await ceph.QueryRbdAsync(["image-meta", "list", handle.ImageSpec], cancellationToken);
        return new OrphanedVolume(
            handle.ToString(),
            image.GetProperty("size").GetInt64(),
            Text(metadata, CephNames.ClaimKey),
            Text(metadata, CephNames.VolumeModeKey) == "Block"
        );
    }

    /// <returns>Null for a deleted subvolume that only remains for its snapshots.</returns>
    private async Task<OrphanedVolume?> DescribeSubvolumeAsync(VolumeHandle handle, CancellationToken cancellationToken)
    {
        var subvolume = await QueryAsync("info");
        if (Text(subvolume, "path") is not { } path)
        {
            return null;
        }

        var quota = subvolume.GetProperty("bytes_quota");
        var bytes = quota.ValueKind == JsonValueKind.Number ? quota.GetInt64() : 0;
        var orphan = new OrphanedVolume(handle.ToString(), bytes) { Path = path };
        try
        {
            return orphan with { Claim = Text(await QueryAsync("metadata ls"), CephNames.ClaimKey) };
        }
        catch (CephException error) when (error.Errno == CephException.Invalid)
        {
            return orphan; // Early releases of Ceph 16 and 17 lack the command.
        }

        Task<JsonElement> QueryAsync(string verb) =>
            ceph.QueryAsync(
                new($"fs subvolume {verb}") { ["vol_name"] = CephNames.FileSystem, ["sub_name"] = handle.Name },
                cancellationToken
            );
    }

    private static string? Text(JsonElement parent, string name) =>
        parent.TryGetProperty(name, out var value) ? value.GetString() : null;
}
