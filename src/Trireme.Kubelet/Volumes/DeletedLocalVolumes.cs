using System.Globalization;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Trash;
using Trireme.Component.Checkpoints;
using Trireme.Component.Resources;
using Trireme.Kubelet.Disk;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes;

/// <summary>This node's deleted volumes. Their directories stay in place, and a note beside them holds the size.</summary>
internal sealed class DeletedLocalVolumes(
    string node,
    LocalVolumeDirectories directories,
    IApiClient client,
    TimeProvider time,
    ILogger logger
) : IDeletedVolumes, IReclaimable
{
    private static readonly TimeSpan s_recent = TimeSpan.FromHours(1);

    private readonly Lock _lock = new();
    private Task _sweep = Task.CompletedTask;

    // Erasing these would not relieve the disk, so they stay for their whole time.
    private HashSet<string> _smallest = [];

    /// <summary>Measures a directory.</summary>
    public Func<string, long> SizeOf { get; init; } = _ => 0;

    public bool IsEmpty => Notes().Length == 0;

    private long Bytes => Notes().Where(note => !_smallest.Contains(note.Name)).Sum(note => RecordedSize(note) ?? 0);

    private string Folder => directories.PathOf(".deleted");

    public void Add(string name)
    {
        var size = SizeOf(directories.PathOf(name)).ToString(CultureInfo.InvariantCulture);
        var notes = new CheckpointStore(Folder);
        try
        {
            notes.Save(name, Encoding.ASCII.GetBytes(size));
        }
        catch (IOException) when (directories.SpareBytes(DiskUse.Trash) <= 0 && directories.TryRemove(name))
        {
            // Deleting a claim must free a disk that has no room even for the note.
            notes.Save(name, "0"u8);
        }
    }

    public bool Contains(string name) => File.Exists(Path.Combine(Folder, name));

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        var notes = Notes();
        _smallest = notes.Length == 0 ? [] : FindSmallest(notes, directories.NegligibleBytes());
        return Task.FromResult<IReadOnlyList<string>>([
            .. notes.OrderBy(note => note.LastWriteTimeUtc).Select(note => note.Name),
        ]);
    }

    // Under any name: an operator may have written a PersistentVolume for the directory.
    public async Task<PersistentVolume?> FindUserAsync(string name, CancellationToken cancellationToken)
    {
        var own = new ListOptions { FieldSelector = $"{LocalVolumes.NodeField}={node}" };
        var volumes = await client.Confirmed().ListAsync<PersistentVolume>(null, own, cancellationToken);
        return volumes.Items.Find(volume => volume.Spec?.Local?.Path == directories.PathOf(name));
    }

    public async Task<bool> CanStayAsync(string name, CancellationToken cancellationToken)
    {
        if (!Directory.Exists(directories.PathOf(name)))
        {
            return false;
        }

        if (_smallest.Contains(name) || await directories.CanKeepTrashAsync(IsRecent(name), cancellationToken))
        {
            return true;
        }

        logger.LogWarning("The deleted volume {Volume} leaves the trash early, because the disk is nearly full", name);
        return false;
    }

    public Task<ReclaimableSpace> MeasureAsync(CancellationToken cancellationToken) =>
        Task.FromResult(new ReclaimableSpace(Folder, Bytes));

    // Only the trash knows whether a volume is being undeleted. Its reserve is larger than the caller's.
    public Task FreeAsync(Func<bool> isEnough, CancellationToken cancellationToken) => SweepAsync(cancellationToken);

    /// <summary>One at a time: a second sweep would erase the next volume for space that the first is freeing.</summary>
    public Task SweepAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            return _sweep = _sweep.IsCompleted ? new VolumeTrash(client, this).SweepAsync(cancellationToken) : _sweep;
        }
    }

    public Task KeepAsync(string name, CancellationToken cancellationToken)
    {
        File.Delete(Path.Combine(Folder, name));
        return Task.CompletedTask;
    }

    public async Task EraseAsync(string name, CancellationToken cancellationToken)
    {
        if (!await BlockingCall.RunAsync(() => directories.TryRemove(name)))
        {
            // The others must still get their turn.
            logger.LogWarning("Failed to erase the deleted volume {Volume}: check for mounts under it", name);
            return;
        }

        File.Delete(Path.Combine(Folder, name));
        logger.LogInformation("Erased the data of the deleted volume {Volume}", name);
    }

    private static long? RecordedSize(FileInfo note) =>
        long.TryParse(KernelFile.Text(note.FullName), CultureInfo.InvariantCulture, out var bytes) ? bytes : null;

    private static HashSet<string> FindSmallest(FileInfo[] notes, long room)
    {
        HashSet<string> smallest = [];
        var sizes = notes.Select(note => (note.Name, Bytes: RecordedSize(note) ?? long.MaxValue));
        foreach (var (name, bytes) in sizes.OrderBy(volume => volume.Bytes).TakeWhile(volume => volume.Bytes < room))
        {
            smallest.Add(name);
            room -= bytes;
        }

        return smallest;
    }

    private bool IsRecent(string name) =>
        time.GetUtcNow() - File.GetLastWriteTimeUtc(Path.Combine(Folder, name)) < s_recent;

    private FileInfo[] Notes() =>
        Directory.Exists(Folder)
            ? new DirectoryInfo(Folder).GetFiles("pvc-*").Where(note => note.Extension != ".tmp").ToArray()
            : [];
}
