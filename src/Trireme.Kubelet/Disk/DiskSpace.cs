using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Disk;

/// <summary>The free space by which the kubelet decides to evict pods and to delete data.</summary>
/// <remarks>
/// An etcd snapshot, its test restore and a defragmentation each copy the database, and soon return the space. Nothing
/// may be lost for that, so their files count as free. <c>DiskGuard</c> still watches the real figure.
/// </remarks>
/// <param name="scratchFiles">Those files, as directories that end in a pattern for the names under them.</param>
/// <param name="time">Tells them from the files that a killed process has left.</param>
internal sealed class DiskSpace(IReadOnlyList<string> scratchFiles, TimeProvider time)
{
    private static readonly TimeSpan s_maxAge = TimeSpan.FromMinutes(30);

    // A file's name disappears before its blocks are free.
    private static readonly TimeSpan s_releaseTime = TimeSpan.FromSeconds(15);
    private static readonly EnumerationOptions s_allFiles = new()
    {
        RecurseSubdirectories = true,
        AttributesToSkip = FileAttributes.ReparsePoint,
    };

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, (long Free, long Timestamp)> _lastWithScratch = [];

    public (long Total, long Free) Of(string path)
    {
        // The files may grow or disappear while the file system is asked.
        var device = Linux.DeviceOf(path) ?? 0;
        var before = ScratchBytes(device);
        var (total, free) = Linux.DiskSpace(path);
        var scratch = Math.Max(before, ScratchBytes(device));
        lock (_lock)
        {
            var isKnown = _lastWithScratch.TryGetValue(device, out var last);
            if (isKnown && time.GetElapsedTime(last.Timestamp) < s_releaseTime && last.Free > free + scratch)
            {
                return (total, last.Free);
            }

            if (scratch > 0)
            {
                _lastWithScratch[device] = (free + scratch, time.GetTimestamp());
            }

            return (total, free + scratch);
        }
    }

    private long ScratchBytes(ulong device)
    {
        var (bytes, oldest) = (0L, time.GetUtcNow() - s_maxAge);
        foreach (var pattern in scratchFiles)
        {
            if (Path.GetDirectoryName(pattern) is not [_, ..] directory || Linux.DeviceOf(directory) != device)
            {
                continue;
            }

            try
            {
                foreach (var file in new DirectoryInfo(directory).EnumerateFiles(Path.GetFileName(pattern), s_allFiles))
                {
                    bytes += file.Exists && file.LastWriteTimeUtc > oldest ? file.Length : 0;
                }
            }
            catch (IOException)
            {
                // The directory is being removed.
            }
        }

        return bytes;
    }
}
