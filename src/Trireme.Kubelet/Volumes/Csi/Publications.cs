using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Api.Volumes;
using Trireme.Component.Checkpoints;
using Trireme.Component.Mounts;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>What drivers were asked to do on this node. Thread-safe.</summary>
/// <remarks>
/// A step is on the disk before a driver is asked for it, so that any later process undoes it. That a volume is ready is noted in memory only
/// (<see cref="KubeletPaths.Memory"/>), which lasts as long as mounts do: a restarted kubelet needs no driver for it, and after a power cut all is done anew.
/// </remarks>
internal sealed class Publications
{
    private const string Folder = "csi";

    private readonly KubeletPaths _paths;
    private readonly CheckpointStore _disk;
    private readonly CheckpointStore _memory;
    private readonly Lock _lock = new();
    private readonly Dictionary<(string PodUid, string Name), Publication> _all = [];

    public Publications(KubeletPaths paths, ILogger logger)
    {
        (_paths, _disk, _memory) = (paths, new CheckpointStore(paths.Checkpoints), new CheckpointStore(paths.SecretCheckpoints));
        foreach (var file in _disk.List(Folder))
        {
            try
            {
                var kept = JsonSerializer.Deserialize(_disk.Load(Path.Combine(Folder, file)), PublicationJson.Default.Publication) ?? throw new JsonException("it is empty");
                _all[(kept.PodUid, kept.Name)] = kept;
                Directory.CreateDirectory(paths.Pod(kept.PodUid)); // By which it is found that the pod has left something; a power cut may have taken it.
            }
            catch (Exception e) when (e is JsonException or IOException)
            {
                logger.LogWarning("Failed to read CSI volume checkpoint {File}: {Error}", file, e.Message);
            }
        }
    }

    public IReadOnlyList<Publication> All
    {
        get
        {
            lock (_lock)
            {
                return [.. _all.Values];
            }
        }
    }

    public Publication? Find(string podUid, string name)
    {
        lock (_lock)
        {
            return _all.GetValueOrDefault((podUid, name));
        }
    }

    /// <exception cref="IOException">It is not on the disk, and must not be done.</exception>
    public Publication Save(Publication publication)
    {
        if (publication != Find(publication.PodUid, publication.Name))
        {
            Directory.CreateDirectory(_paths.Pod(publication.PodUid));
            _disk.Save(FileOf(publication), JsonSerializer.SerializeToUtf8Bytes(publication, PublicationJson.Default.Publication));
            lock (_lock)
            {
                _all[(publication.PodUid, publication.Name)] = publication;
            }
        }

        return publication;
    }

    public void Remove(Publication publication)
    {
        _disk.Delete(FileOf(publication));
        lock (_lock)
        {
            _all.Remove((publication.PodUid, publication.Name));
        }
    }

    /// <summary>Whether containers may get it. Not when its mount has gone: they would write to the node's own disk, and lose it with their pod.</summary>
    public bool IsReady(Publication publication) => _memory.Load(FileOf(publication)) is [var wasMounted] && (wasMounted == 0 || IsMounted(publication));

    /// <summary>Whether it was ready and has been unmounted since.</summary>
    public bool HasLostMount(Publication publication) => _memory.Load(FileOf(publication)) is [1] && !IsMounted(publication);

    // A replicated volume is always a mount, even if it failed just now.
    public void SetReady(Publication publication) =>
        _memory.Save(FileOf(publication), [publication.Driver == ReplicatedStorage.Driver || IsMounted(publication) ? (byte)1 : (byte)0]);

    public void SetUnready(Publication publication) => _memory.Delete(FileOf(publication));

    private static string FileOf(Publication publication) => Path.Combine(Folder, CsiVolumeId.Digest($"{publication.PodUid}/{publication.Name}") + ".json");

    private bool IsMounted(Publication publication) => MountPoints.IsMountPoint(Path.Combine(_paths.Root, publication.Target));
}
