namespace Trireme.Cluster.Snapshots;

/// <summary>A folder for one snapshot or restore at a time on a machine; gone afterwards, and what a killed one left goes with the next.</summary>
internal sealed class SnapshotWork : IDisposable
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_touchInterval = TimeSpan.FromMinutes(5);

    private readonly FileStream _held;
    private readonly string _path;
    private readonly ITimer _touching;

    private SnapshotWork(FileStream held, string path, TimeProvider time) =>
        (_held, _path, _touching) = (held, path, time.CreateTimer(_ => Touch(path, time), null, s_touchInterval, s_touchInterval));

    /// <summary>Path of a file in the folder.</summary>
    public string this[string name] => Path.Combine(_path, name);

    /// <summary>Waits until no other snapshot or restore of this machine is under way.</summary>
    /// <exception cref="SnapshotException">Another one takes too long.</exception>
    public static async Task<SnapshotWork> BeginAsync(MachineDirectory directory, TimeProvider time, CancellationToken cancellationToken)
    {
        PrivateFile.CreateDirectory(directory.Root);
        var start = time.GetTimestamp();
        while (true)
        {
            FileStream held;
            try
            {
                held = PrivateFile.Lock(directory.SnapshotWork + ".lock");
            }
            catch (IOException) when (File.Exists(directory.SnapshotWork + ".lock"))
            {
                if (time.GetElapsedTime(start) > s_patience)
                {
                    throw new SnapshotException($"Timed out after {s_patience.TotalMinutes:0} minutes waiting for another snapshot or restore on this machine: try again later");
                }

                await Task.Delay(s_poll, time, cancellationToken);
                continue;
            }

            var work = new SnapshotWork(held, directory.SnapshotWork, time);
            work.Clear();
            PrivateFile.CreateDirectory(work._path);
            return work;
        }
    }

    /// <summary>Keeps the work from filling the disk under etcd and the pods. The kubelet counts these files as free space.</summary>
    /// <param name="needed">What the work will still write, and what it must leave.</param>
    /// <param name="purpose">Names the work in the error.</param>
    /// <exception cref="SnapshotException">Too little would be left.</exception>
    public void RequireSpace(long needed, string purpose)
    {
        if (new DriveInfo(_path).AvailableFreeSpace is var free && free < needed)
        {
            throw new SnapshotException($"The disk of {Path.GetDirectoryName(_path)} is too full for {purpose}: it needs {needed >> 20} MiB free, and has {free >> 20}")
            {
                IsDiskFull = true,
            };
        }
    }

    public void Dispose()
    {
        _touching.Dispose();
        try
        {
            Clear();
        }
        catch (IOException)
        {
            // The next one does it.
        }

        _held.Dispose();
    }

    // The kubelet takes old files for the remains of a killed command, and a slow upload only reads its file.
    private static void Touch(string path, TimeProvider time)
    {
        try
        {
            foreach (var file in Directory.GetFiles(path, "*", SearchOption.AllDirectories))
            {
                File.SetLastWriteTimeUtc(file, time.GetUtcNow().UtcDateTime);
            }
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // A file was just removed. The next round is early enough for the others.
        }
    }

    private void Clear()
    {
        if (Directory.Exists(_path))
        {
            Directory.Delete(_path, recursive: true);
        }
    }
}
