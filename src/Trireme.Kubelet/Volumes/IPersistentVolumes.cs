using System.Collections.Concurrent;
using System.Text.Json;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Component.Checkpoints;

namespace Trireme.Kubelet.Volumes;

/// <summary>A place on the machine and the type it must have.</summary>
/// <param name="Path">Where it lies.</param>
/// <param name="Type">One of <see cref="HostPathType"/>, or null.</param>
/// <param name="IsManaged">Whether it belongs to pods alone, so that their fsGroup may be put on it.</param>
/// <param name="CapacityBytes">What it was made for; 0 when nobody said.</param>
internal readonly record struct HostVolume(string Path, string? Type, bool IsManaged, long CapacityBytes = 0)
{
    /// <summary>The name of the PersistentVolume.</summary>
    public string VolumeName { get; init; } = "";

    /// <summary>Whose it is.</summary>
    public NamespacedName Claim { get; init; }

    /// <summary>The volume, if it has no place until a CSI driver gives it one.</summary>
    public PersistentVolume? OfDriver { get; init; }

    /// <summary>The export, if it has no place until it is mounted for a pod.</summary>
    public NfsExport? Nfs { get; init; }

    /// <summary>Whether its claim is for a device rather than a file system.</summary>
    public bool IsBlock { get; init; }

    /// <summary>The PersistentVolume's mount options, comma-separated.</summary>
    public string? MountOptions { get; init; }

    /// <summary>The file system of a local device; null accepts whichever it has.</summary>
    public string? FsType { get; init; }

    /// <summary>Whether ReadOnlyMany is its only access mode.</summary>
    public bool IsReadOnlyMany { get; init; }
}

/// <summary>Finds what stands behind a pod's persistentVolumeClaim.</summary>
internal interface IPersistentVolumes
{
    /// <param name="pod">The pod.</param>
    /// <param name="claimName">Name of the claim.</param>
    /// <param name="isEphemeral">Whether the claim was made for this pod, and so must be its own.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    /// <exception cref="VolumeException">The claim is not bound, or to a volume that this kubelet cannot mount.</exception>
    Task<HostVolume> FindPathAsync(Pod pod, string claimName, bool isEphemeral, CancellationToken cancellationToken);

    /// <summary>The directories that were found for a pod, or for all pods when none is named.</summary>
    IEnumerable<HostVolume> Found(string? podUid = null);

    /// <summary>Forgets what was found for a pod.</summary>
    void Release(string podUid);
}

/// <summary>Claims bound to <c>hostPath</c>, <c>local</c>, <c>nfs</c> and <c>csi</c> volumes.</summary>
/// <remarks>
/// A bound claim stays bound to its volume, whose source is immutable: found once, it needs no API again. It is kept on disk, so that the pod also starts
/// after a restart while no API server can be reached.
/// </remarks>
internal sealed class PersistentVolumes(IApiClient client, CheckpointStore store) : IPersistentVolumes
{
    private const string Folder = "claims";

    private readonly ConcurrentDictionary<(string Uid, string Claim), HostVolume> _found = new();

    /// <summary>The node that a volume's node affinity must select; null skips that check.</summary>
    public string? NodeName { get; init; }

    public async Task<HostVolume> FindPathAsync(Pod pod, string claimName, bool isEphemeral, CancellationToken cancellationToken)
    {
        if (_found.TryGetValue((pod.Uid(), claimName), out var known))
        {
            return known;
        }

        var checkpoint = Path.Combine(Folder, pod.Uid(), claimName + ".json");
        if (Recall(checkpoint) is { } recalled)
        {
            return _found[(pod.Uid(), claimName)] = PlaceOf(recalled);
        }

        var volume = await FindAsync(pod, claimName, isEphemeral, cancellationToken);
        var place = PlaceOf(volume);
        await CheckNodeAffinityAsync(volume, cancellationToken);
        store.TrySave(checkpoint, ModelJson.ToUtf8(volume));
        return _found[(pod.Uid(), claimName)] = place;
    }

    public IEnumerable<HostVolume> Found(string? podUid = null) =>
        _found.Where(f => (podUid is null || f.Key.Uid == podUid) && f.Value is { OfDriver: null, Nfs: null, IsBlock: false }).Select(f => f.Value);

    /// <summary>Records the size of a volume that has been expanded since its pods started.</summary>
    public void Resize(string volume, long bytes)
    {
        foreach (var (key, known) in _found.Where(f => f.Value.VolumeName == volume))
        {
            _found.TryUpdate(key, known with { CapacityBytes = bytes }, known);
        }
    }

    public void Release(string podUid)
    {
        foreach (var key in _found.Keys.Where(k => k.Uid == podUid))
        {
            _found.TryRemove(key, out _);
        }

        store.Delete(Path.Combine(Folder, podUid));
    }

    private static HostVolume PlaceOf(PersistentVolume volume) => SourceOf(volume) with
    {
        VolumeName = volume.Metadata.Name ?? "",
        Claim = new NamespacedName(volume.Spec?.ClaimRef?.Namespace ?? "", volume.Spec?.ClaimRef?.Name ?? ""),
        IsBlock = volume.Spec?.VolumeMode == PersistentVolumeMode.Block,
        FsType = volume.Spec?.Local?.FsType is { Length: > 0 } type ? type : null,
        IsReadOnlyMany = volume.Spec?.AccessModes is [PersistentVolumeAccessMode.ReadOnlyMany],
        MountOptions = NfsExport.Of(volume)?.Options
            ?? (volume.Spec?.MountOptions is { Count: > 0 } options ? string.Join(',', options) : null),
    };

    private static HostVolume SourceOf(PersistentVolume volume) =>
        volume.Spec?.HostPath is { Path: { } path } host ? new HostVolume(path, host.Type, IsManaged: false)
        : volume.Spec?.Local is { Path: { } local } ? new HostVolume(local, HostPathType.Directory, IsManaged: true, volume.Spec.Capacity?.GetValueOrDefault("storage").LongValue ?? 0)
        : volume.Spec?.Csi is not null ? new HostVolume("", null, IsManaged: false) { OfDriver = volume }
        : NfsExport.Of(volume) is { } export ? new HostVolume("", null, IsManaged: false) { Nfs = export }
        : throw UnsupportedVolumes.Error(ModelJson.ToUtf8(volume.Spec ?? new()));

    /// <summary>A pod with nodeName bypasses the scheduler, and on another node the path is another disk.</summary>
    private async Task CheckNodeAffinityAsync(PersistentVolume volume, CancellationToken cancellationToken)
    {
        if (NodeName is null || volume.Spec?.NodeAffinity?.Required is not { } required)
        {
            return;
        }

        var node = await client.GetAsync<Node>(null, NodeName, cancellationToken);
        if (!new NodeTerms(required).Match(NodeName, node.Metadata.Labels))
        {
            throw new VolumeException(
                $"the nodeAffinity of persistentvolume \"{volume.Metadata.Name}\" does not select node {NodeName}");
        }
    }

    private PersistentVolume? Recall(string checkpoint)
    {
        try
        {
            return store.Load(checkpoint) is { } content ? ModelJson.Read<PersistentVolume>(content) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private async Task<PersistentVolume> FindAsync(Pod pod, string claimName, bool isEphemeral, CancellationToken cancellationToken)
    {
        var claim = await client.FindAsync<PersistentVolumeClaim>(pod.Namespace(), claimName, cancellationToken)
            ?? throw new VolumeException($"persistentvolumeclaim \"{claimName}\" not found");
        if (claim.Metadata.DeletionTimestamp is not null)
        {
            // Whoever lets it go has looked for pods, and found none.
            throw new VolumeException($"persistentvolumeclaim \"{claimName}\" is being deleted");
        }

        if (isEphemeral && !VolumeClaims.IsMadeFor(claim, pod))
        {
            throw new VolumeException($"persistentvolumeclaim \"{claimName}\" was not created for the pod");
        }

        if (claim.Status?.Phase != PersistentVolumeClaimPhase.Bound || claim.Spec?.VolumeName is not { Length: > 0 } name)
        {
            throw new VolumeException($"persistentvolumeclaim \"{claimName}\" is not bound");
        }

        var volume = await client.FindAsync<PersistentVolume>(null, name, cancellationToken)
            ?? throw new VolumeException($"persistentvolume \"{name}\" not found");

        // A claim names any volume that it likes; the volume says whose it is.
        return volume.Spec?.ClaimRef?.Uid == claim.Metadata.Uid
            ? volume
            : throw new VolumeException($"persistentvolume \"{name}\" is not bound to claim \"{claimName}\"");
    }
}
