using Trireme.Component.Files;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Backups;

/// <summary>Writes a volume's copy to this machine's disk. It needs neither a cluster nor Ceph.</summary>
public static class CopyExtraction
{
    private static readonly TimeSpan s_maxDuration = TimeSpan.FromDays(14);

    /// <summary>Writes an image to a file, and files to a directory or, if the path ends in .tar, to an archive.</summary>
    /// <returns>What the path now is, for the user.</returns>
    /// <exception cref="BackupException">The path exists, or the copy is damaged. Nothing is left.</exception>
    public static async Task<string> WriteAsync(
        BackupRepository repository,
        StoredBackup backup,
        string path,
        CancellationToken cancellationToken
    )
    {
        var manifest = backup.RequireManifest();
        using var chunks = await repository.OpenChunksAsync(backup.Name.Series, cancellationToken);
        await chunks.RequireAsync(manifest, cancellationToken);
        if (manifest.Source.IsImage)
        {
            await CreateAsync(path, partial => WriteImageAsync(chunks, manifest, partial, cancellationToken));
            return manifest.Source.VolumeMode == "Block"
                ? "a block image"
                : "a block image with a file system: mount a copy of it with 'mount -o loop'";
        }

        var archive = FileCatalog.ReadArchiveAsync(chunks, manifest, cancellationToken);
        var isArchive = path.EndsWith(".tar", StringComparison.Ordinal);
        await CreateAsync(path, partial =>
            isArchive
                ? WriteArchiveAsync(archive, partial, cancellationToken)
                : WriteFilesAsync(archive, partial, cancellationToken)
        );
        return isArchive ? "a tar archive" : "a directory";
    }

    /// <summary>Makes a path appear only when it is complete, and keeps others from reading it meanwhile.</summary>
    public static async Task CreateAsync(string path, Func<string, Task> write)
    {
        if (Path.Exists(path))
        {
            throw new BackupException($"{path} exists, and is never overwritten");
        }

        var parent = Path.GetDirectoryName(path)!;
        var staging = Directory.Exists(parent)
            ? Directory.CreateDirectory(
                Path.Combine(parent, $".extracting-{Guid.NewGuid():N}"),
                UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
            )
            : throw new BackupException($"The directory {parent} does not exist");
        try
        {
            var partial = Path.Combine(staging.FullName, "data");
            await write(partial);
            if (File.Exists(partial))
            {
                File.SetUnixFileMode(partial, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            }

            Directory.Move(partial, path);
        }
        finally
        {
            // .NET cannot name a file whose name is not UTF-8.
            await new ChildProcess("rm", ["-rf", "--", staging.FullName], TimeSpan.FromHours(1)).RunAsync(
                CancellationToken.None
            );
        }
    }

    private static async Task WriteImageAsync(
        ChunkStore chunks,
        BackupManifest manifest,
        string path,
        CancellationToken cancellationToken
    )
    {
        using var image = File.OpenHandle(path, FileMode.CreateNew, FileAccess.ReadWrite);
        foreach (var layer in manifest.Layers)
        {
            await RbdDiff.ApplyAsync(chunks.ReadAsync(layer, cancellationToken), image, cancellationToken);
        }
    }

    private static async Task WriteArchiveAsync(
        IAsyncEnumerable<ReadOnlyMemory<byte>> archive,
        string path,
        CancellationToken cancellationToken
    )
    {
        await using var file = File.Create(path);
        await foreach (var block in archive.WithCancellation(cancellationToken))
        {
            await file.WriteAsync(block, cancellationToken);
        }
    }

    private static async Task WriteFilesAsync(
        IAsyncEnumerable<ReadOnlyMemory<byte>> archive,
        string path,
        CancellationToken cancellationToken
    )
    {
        Directory.CreateDirectory(path);

        var check = new TarCheck();

        // Only root can give files to their owners.
        string[] options = Environment.IsPrivilegedProcess ? [] : ["--no-same-owner", "--no-xattrs"];
        var tar = new ChildProcess(TarExtraction.Program, [.. TarExtraction.Arguments(path), .. options], s_maxDuration)
        {
            InputBlocks = _ => archive.Select(Inspect),
        };
        foreach (var (name, value) in TarExtraction.Environment)
        {
            tar.Environment[name] = value;
        }

        if (await tar.RunAsync(cancellationToken) is { Succeeded: false } result)
        {
            throw new BackupException(
                $"GNU tar failed: {result.FirstErrorLine}. A path that ends in .tar gets the archive itself"
            );
        }

        ReadOnlyMemory<byte> Inspect(ReadOnlyMemory<byte> block)
        {
            check.Inspect(block.Span);
            return block;
        }
    }
}
