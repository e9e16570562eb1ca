using Trireme.Primitives;

namespace Trireme.Component.Checkpoints;

/// <summary>
/// Small files that let a component go on without the API, also after its own restart: written whole or not at all, readable by root only.
/// </summary>
/// <param name="directory">Where they are.</param>
/// <param name="key">Encrypts their contents; null leaves them plain.</param>
public sealed class CheckpointStore(string directory, CheckpointKey? key = null)
{
    /// <summary>Called when the disk has refused a write.</summary>
    public Action? WriteFailed { get; init; }

    /// <summary>Replaces a file durably.</summary>
    /// <param name="name">Path below the store's directory.</param>
    /// <param name="content">The whole content.</param>
    /// <exception cref="IOException">It cannot be written, or the name leads out of its place.</exception>
    public void Save(string name, ReadOnlySpan<byte> content)
    {
        var path = PathOf(name) ?? throw new IOException($"{name} is not a valid checkpoint name");
        try
        {
            AtomicFile.Write(path, key is null ? content : key.Seal(name, content), durable: true, AtomicFile.OwnerOnly);
        }
        catch (IOException)
        {
            WriteFailed?.Invoke();
            throw;
        }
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
