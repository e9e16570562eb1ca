namespace Trireme.Primitives;

/// <summary>Replaces a file as a whole. A reader sees the old content or the new, and never a part.</summary>
/// <remarks>
/// A durable file is synced before the rename, and its directory after it, so a power cut leaves the old content
/// before <see cref="Commit"/> returns and the new one afterwards. Any other file may be old, empty or missing after
/// a power cut. A process that is killed before the commit leaves a file <c>NAME.*.tmp</c>.
/// </remarks>
public sealed class AtomicFile : IDisposable
{
    public const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private const UnixFileMode AllAccess = (UnixFileMode)0b111_111_111;

    private readonly string _path;
    private readonly string _temporary;
    private readonly bool _isDurable;
    private bool _isCommitted;

    /// <summary>Starts the new content, and creates missing directories.</summary>
    /// <param name="path">The file to replace.</param>
    /// <param name="durable">Whether it must survive a power cut.</param>
    /// <param name="mode">Its permissions; by default those of the umask.</param>
    public AtomicFile(string path, bool durable, UnixFileMode? mode = null)
    {
        _path = Path.GetFullPath(path);
        _temporary = $"{_path}.{Path.GetRandomFileName()[..6]}.tmp";
        _isDurable = durable;
        var isPrivate = mode is { } given && !given.HasFlag(UnixFileMode.OtherRead);
        CreateDirectory(Path.GetDirectoryName(_path)!, isPrivate ? OwnerOnly | UnixFileMode.UserExecute : AllAccess);

        // Without a buffer, closing the stream cannot fail on a full disk.
        var options = new FileStreamOptions
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.ReadWrite,
            UnixCreateMode = mode,
            BufferSize = 0,
        };
        Stream = new FileStream(_temporary, options);
    }

    public FileStream Stream { get; }

    /// <exception cref="IOException">The disk is full or broken.</exception>
    public static void Write(string path, ReadOnlySpan<byte> content, bool durable, UnixFileMode? mode = null)
    {
        using var file = new AtomicFile(path, durable, mode);
        file.Stream.Write(content);
        file.Commit();
    }

    /// <summary>Renames a directory, or a file over another, durably. Its content must already be synced.</summary>
    /// <exception cref="IOException">The disk is broken.</exception>
    public static void Move(string from, string to)
    {
        if (Directory.Exists(from))
        {
            Directory.Move(from, to);
        }
        else
        {
            File.Move(from, to, overwrite: true);
        }

        var (source, target) = (Path.GetDirectoryName(from)!, Path.GetDirectoryName(to)!);
        DiskSync.FlushDirectory(target);
        if (source != target)
        {
            DiskSync.FlushDirectory(source);
        }
    }

    /// <summary>Puts the new content in place.</summary>
    /// <exception cref="IOException">The disk is full or broken.</exception>
    public void Commit()
    {
        if (_isDurable)
        {
            DiskSync.Flush(Stream);
        }

        Stream.Dispose();
        File.Move(_temporary, _path, overwrite: true);
        _isCommitted = true;
        if (_isDurable)
        {
            DiskSync.FlushDirectory(Path.GetDirectoryName(_path)!);
        }
    }

    /// <summary>Discards content that was not committed.</summary>
    public void Dispose()
    {
        Stream.Dispose();
        if (!_isCommitted)
        {
            File.Delete(_temporary);
        }
    }

    // Like Directory.CreateDirectory, this gives only the last directory the mode.
    private void CreateDirectory(string path, UnixFileMode mode)
    {
        if (Directory.Exists(path) || Path.GetDirectoryName(path) is not { } parent)
        {
            return;
        }

        CreateDirectory(parent, AllAccess);
        Directory.CreateDirectory(path, mode);
        if (_isDurable)
        {
            DiskSync.FlushDirectory(parent);
        }
    }
}
