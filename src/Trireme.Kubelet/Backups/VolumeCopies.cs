using System.Runtime.CompilerServices;
using Trireme.Api;
using Trireme.Component.Files;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Disk;
using Trireme.Kubelet.Volumes;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Kubelet.Backups;

/// <summary>Finds, exports and fills the directories of volumes on this node.</summary>
internal sealed class VolumeCopies(LocalVolumeDirectories directories, KubeletPaths paths, TimeProvider time)
{
    private const int BlocksPerCleanup = 32;

    private static readonly TimeSpan s_maxDuration = TimeSpan.FromDays(14);

    private readonly Dictionary<bool, SemaphoreSlim> _turns = new() { [false] = new(1), [true] = new(1) };

    /// <summary>The directory of a local volume, or of any volume that a pod has mounted. It may not exist.</summary>
    /// <exception cref="VolumeException">A name is invalid, or the pod has no such mount.</exception>
    public string PathOf(string volume, string? podUid)
    {
        if (NameRules.Dns1123Subdomain(volume).Count > 0 || !(podUid is null || Guid.TryParse(podUid, out _)))
        {
            throw new VolumeException("the name of the volume or pod is invalid");
        }

        if (podUid is null)
        {
            return directories.PathOf(volume);
        }

        string[] places = [volume, $"{volume}/mount"];
        return MountPoints
            .Below(paths.Volumes(podUid))
            .FirstOrDefault(mount =>
                places.Contains(Path.GetRelativePath(paths.Volumes(podUid), mount).Split('/', 2)[^1])
            )
            ?? throw new VolumeException($"the pod has not mounted {volume}");
    }

    public void Export(string path, IReadOnlySet<UInt128> known, bool skipsBusyFiles, TreeOutput output) =>
        new TreeExport(output, known, time) { SkipsBusyFiles = skipsBusyFiles }.Run(path);

    // A spool is filled on a thread of its own.
    public Spool CreateSpool(CancellationToken cancellationToken) =>
        new(paths.LocalVolumes, () =>
            directories.MakeRoomAsync(DiskUse.Backups, Spool.Allowance, cancellationToken).GetAwaiter().GetResult()
        );

    /// <summary>Creates a local volume from an archive. It appears only when it is complete and on the disk.</summary>
    /// <param name="volume">Its name. Null for a drill, which removes the files again.</param>
    /// <param name="archive">In tar format.</param>
    /// <param name="cancellationToken">Discards the files.</param>
    public async Task CreateAsync(string? volume, Stream archive, CancellationToken cancellationToken)
    {
        // With fixed names, the next one removes what a killed kubelet has left.
        var staging = volume is null ? ".drill" : ".restoring";
        var blocks = 0;
        await _turns[volume is null].WaitAsync(cancellationToken);
        try
        {
            await BlockingCall.RunAsync(() => directories.TryRemove(staging));
            var path = directories.Create(staging);
            await ExtractAsync(path, archive, MakeRoomAsync, cancellationToken);
            if (volume is not null)
            {
                await BlockingCall.RunAsync(() => FileData.FlushFileSystem(path));
                Directory.Move(path, directories.PathOf(volume));
                await BlockingCall.RunAsync(() => FileData.FlushFileSystem(paths.LocalVolumes));
            }
        }
        finally
        {
            await ((Task)BlockingCall.RunAsync(() => directories.TryRemove(staging))).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing
            );
            _turns[volume is null].Release();
        }

        async Task<bool> MakeRoomAsync(int bytes)
        {
            // Images and copies go well before a restore comes near evictions.
            if (blocks++ % BlocksPerCleanup == 0)
            {
                await directories.MakeRoomAsync(DiskUse.Trash, 0, cancellationToken);
            }

            return await directories.MakeRoomAsync(UseOf(isDrill: volume is null), bytes, cancellationToken) >= bytes;
        }
    }

    /// <summary>Fills a new, mounted volume.</summary>
    public static async Task FillAsync(string path, Stream archive, CancellationToken cancellationToken)
    {
        if (Directory.EnumerateFileSystemEntries(path).Any(entry => Path.GetFileName(entry) != "lost+found"))
        {
            throw new VolumeException("the volume is not empty");
        }

        await ExtractAsync(path, archive, _ => Task.FromResult(true), cancellationToken);
        await BlockingCall.RunAsync(() => FileData.FlushFileSystem(path));
    }

    public async Task<bool> HasRoomAsync(long bytes, bool isDrill, CancellationToken cancellationToken) =>
        await directories.ConfirmRoomAsync(UseOf(isDrill), bytes + 1, cancellationToken) > bytes;

    private static DiskUse UseOf(bool isDrill) => isDrill ? DiskUse.Backups : DiskUse.Workloads;

    private static async Task ExtractAsync(
        string path,
        Stream archive,
        Func<int, Task<bool>> makeRoom,
        CancellationToken cancellationToken
    )
    {
        var tar = new ChildProcess(TarExtraction.Program, TarExtraction.Arguments(path), s_maxDuration)
        {
            InputBlocks = ReadAsync,
        };
        foreach (var (name, value) in TarExtraction.Environment)
        {
            tar.Environment[name] = value;
        }

        if (await tar.RunAsync(cancellationToken) is { Succeeded: false } result)
        {
            throw new VolumeException($"GNU tar failed: {result.FirstErrorLine}");
        }

        // Each block is written before the next one is read.
        async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync([EnumeratorCancellation] CancellationToken stop)
        {
            var (block, check) = (new byte[1 << 20], new TarCheck());
            while (await archive.ReadAtLeastAsync(block, block.Length, false, stop) is > 0 and var count)
            {
                if (!await makeRoom(count))
                {
                    throw new VolumeException("the node's disk has no room for the volume");
                }

                check.Inspect(block.AsSpan(0, count));
                yield return block.AsMemory(0, count);
            }
        }
    }
}
