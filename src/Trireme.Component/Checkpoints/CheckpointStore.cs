using Trireme.Primitives;

namespace Trireme.Component.Checkpoints;

/// <summary>
/// Small files that let a component go on without the API, also after its own restart: written whole or not at all, readable by root only.
/// </summary>
/// <param name="directory">Where they are.</param>
/// <param name="key">Encrypts their contents; null leaves them plain.</param>
public sealed class CheckpointStore(string directory, CheckpointKey? key = null)
{
    private const UnixFileMode FileMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode DirectoryMode = FileMode | UnixFileMode.UserExecute;

    /// <summary>Called when the disk has refused a write.</summary>
    public Action? WriteFailed { get; init; }

    /// <summary>Writes a file and makes it durable before the old content is given up.</summary>
    /// <param name="name">Path below the store's directory.</param>
    /// <param name="content">The whole content.</param>
    /// <exception cref="IOException">It cannot be written, or the name leads out of its place.</exception>
    public void Save(string name, ReadOnlySpan<byte> content)
    {
        var path = PathOf(name) ?? throw new IOException($"{name} is not a valid checkpoint name");
        try
        {
            Replace(path, key is null ? content : key.Seal(name, content));
        }
        catch (IOException)
        {
            WriteFailed?.Invoke();
            throw;
        }
    }

    private static void Replace(string path, ReadOnlySpan<byte> content)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!, DirectoryMode);
        var temporary = $"{path}.{Environment.CurrentManagedThreadId}.tmp";
        using (var file = new FileStream(temporary, new FileStreamOptions
        {
            Mode = System.IO.FileMode.Create,
            Access = FileAccess.Write,
            UnixCreateMode = FileMode,
        }))
        {
            file.Write(content);
            DiskSync.Flush(file);
        }

        File.Move(temporary, path, overwrite: true);
    }

    /// <summary>As <see cref="Save"/>, for what can be had again: a full disk must not stop pods.</summary>
    public bool TrySave(string name, ReadOnlySpan<byte> content)
    {
        try
        {
            Save(name, content);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Creates an empty file whose name survives a power cut; false when the disk does not take it.</summary>
    public bool TryCreateDurably(string folder, string name) =>
        TrySave(Path.Combine(folder, name), [])
        && DiskSync.TryFlushDirectory(Path.Combine(directory, folder)) == 0
        && DiskSync.TryFlushDirectory(directory) == 0;

    /// <summary>The content, or null when there is no such file, or the key does not open it.</summary>
    public byte[]? Load(string name)
    {
        var content = PathOf(name) is { } path && File.Exists(path) ? File.ReadAllBytes(path) : null;
        return key is null || content is null ? content : key.Open(name, content);
    }

    /// <summary>Removes a file, or a directory with all in it; what is not there is no error.</summary>
    public void Delete(string name)
    {
        if (PathOf(name) is not { } path)
        {
            return;
        }

        if (File.Exists(path))
        {
            File.Delete(path);
        }
        else if (Directory.Exists(path))
        {
            Directory.Delete(path, recursive: true);
        }
    }

    /// <summary>Names of the files directly in a directory, without it; leftovers of interrupted writes excluded.</summary>
    public IReadOnlyList<string> List(string name)
    {
        return PathOf(name) is { } path && Directory.Exists(path)
            ? [.. Directory.EnumerateFiles(path).Select(p => Path.GetFileName(p)).Where(n => !n.EndsWith(".tmp", StringComparison.Ordinal))]
            : [];
    }

    /// <summary>Whole names of the files anywhere below a directory.</summary>
    public IReadOnlyList<string> ListBelow(string name) => PathOf(name) is { } path && Directory.Exists(path)
        ? [.. Directory.EnumerateFiles(path, "*", SearchOption.AllDirectories).Select(p => Path.GetRelativePath(directory, p))]
        : [];

    /// <summary>Whole names of the empty directories directly in a directory.</summary>
    public IReadOnlyList<string> ListEmptyFolders(string name) => PathOf(name) is { } path && Directory.Exists(path)
        ? [.. Directory.EnumerateDirectories(path).Where(p => !Directory.EnumerateFileSystemEntries(p).Any()).Select(p => Path.GetRelativePath(directory, p))]
        : [];

    /// <summary>Names of claims, Secrets and ConfigMaps are what pods say: one that leads to another pod's checkpoint, or out of here, has none.</summary>
    private string? PathOf(string name) =>
        Path.IsPathRooted(name) || name.Split('/').Any(part => part is "" or "." or "..") || name.Contains('\0', StringComparison.Ordinal) ? null : Path.Combine(directory, name);
}
