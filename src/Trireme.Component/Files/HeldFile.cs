using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Component.Files;

/// <summary>Where the way to a file may lead; it never leaves the directory where it begins.</summary>
[Flags]
public enum Way : ulong
{
    /// <summary>Over symbolic links too, as long as they point below.</summary>
    Any = 0,

    /// <summary>Not into another file system or bind mount.</summary>
    SameMount = 0x01,

    /// <summary>Over no symbolic link at all.</summary>
    NoLinks = 0x04,
}

/// <summary>The way to a file leads where it must not.</summary>
public sealed class ForbiddenWayException(string message) : IOException(message);

/// <summary>
/// A file or directory held by its descriptor. What pods can write to is opened in no other way: names in it may be made to lead elsewhere between a look and
/// the next (CVE-2017-1002101, CVE-2021-25741), and the kernel alone can judge a name and open it in one step (openat2, Linux 5.6).
/// </summary>
public sealed partial class HeldFile : IDisposable
{
    private const ulong Beneath = 0x08;
    private const ulong NoMagicLinks = 0x02;
    private const ulong CloseOnExec = 0x80000;
    private const ulong PathOnly = 0x200000;
    private const int CurrentDirectory = -100;
    private const nuint HowSize = 24;
    private const int NotThere = 2;
    private const int TryAgain = 11;
    private const int OtherMount = 18;
    private const int NoDirectory = 20;
    private const int TooManyLinks = 40;

    private readonly SafeFileHandle _handle;

    private HeldFile(SafeFileHandle handle) => _handle = handle;

    /// <summary>A path that leads to this very file as long as it is held, whatever has become of its name.</summary>
    public string Path => $"/proc/self/fd/{_handle.DangerousGetHandle()}";

    public FileKind? Kind => (FileKind?)(FileStatus.Of(Path)?.Mode & 0xF000);

    /// <summary>Opens what a path leads to, links followed: for paths that root alone decides on.</summary>
    /// <exception cref="IOException">There is nothing, or it cannot be opened.</exception>
    public static HeldFile Open(string path)
    {
        var handle = Open(CurrentDirectory, Terminated(path), PathOnly, 0, out var error);
        return handle is not null ? new HeldFile(handle) : throw Failure(path, error);
    }

    /// <summary>Opens a path below this directory; null when there is nothing.</summary>
    /// <exception cref="ForbiddenWayException">It leads outside, or over what <paramref name="way"/> forbids.</exception>
    /// <exception cref="IOException">It cannot be opened.</exception>
    public HeldFile? Find(string path, Way way) => Find(Terminated(path), way);

    /// <inheritdoc cref="Find(string,Way)"/>
    /// <param name="path">Bytes as the kernel has them, ended by a zero: names need not be text.</param>
    /// <param name="way">Where it may lead.</param>
    public HeldFile? Find(byte[] path, Way way)
    {
        while (true)
        {
            var handle = Open(Descriptor, path, PathOnly, Beneath | NoMagicLinks | (ulong)way, out var error);
            switch (error)
            {
                case 0:
                    return new HeldFile(handle!);
                case NotThere or NoDirectory:
                    return null;
                case TryAgain:
                    // Something was renamed on the way: the kernel could not tell whether it leads outside.
                    continue;
                case OtherMount or TooManyLinks:
                    throw new ForbiddenWayException($"{Text(path)} escapes its directory or traverses a symlink");
                default:
                    throw Failure(Text(path), error);
            }
        }
    }

    /// <summary>Opens the file for reading, shared with whoever writes, moves or removes it.</summary>
    /// <exception cref="IOException">It is not a regular file: opening a pipe or a device may wait for ever, or do something.</exception>
    public FileStream OpenRegular() => Kind == FileKind.Regular
        ? new FileStream(Path, new FileStreamOptions
        {
            Mode = FileMode.Open,
            Access = FileAccess.Read,
            Share = FileShare.ReadWrite | FileShare.Delete,
            BufferSize = 0,
        })
        : throw new IOException("not a regular file");

    /// <summary>Names in this directory, each ended by a zero.</summary>
    public List<byte[]> Names() => [.. EnumerateNames()];

    /// <inheritdoc cref="Names"/>
    public IEnumerable<byte[]> EnumerateNames()
    {
        const int nameOffset = 19;
        using var readable = Open(CurrentDirectory, Terminated(Path), 0, 0, out var error) ?? throw Failure(Path, error);
        var buffer = GC.AllocateUninitializedArray<byte>(32 * 1024);
        while (true)
        {
            var size = (int)Libc.GetDirectoryEntries((int)readable.DangerousGetHandle(), ref buffer[0], (nuint)buffer.Length);
            if (size < 0)
            {
                throw Failure(Path, Marshal.GetLastPInvokeError());
            }

            if (size == 0)
            {
                yield break;
            }

            for (var at = 0; at < size; at += BitConverter.ToUInt16(buffer, at + 16))
            {
                var name = buffer.AsSpan(at + nameOffset);
                name = name[..(name.IndexOf((byte)0) + 1)];
                if (!name.SequenceEqual(".\0"u8) && !name.SequenceEqual("..\0"u8))
                {
                    yield return name.ToArray();
                }
            }
        }
    }

    /// <summary>Gives an entry of this directory to a group: a link itself, not what it leads to. The name of the directory itself is a zero alone.</summary>
    public void ChangeGroup(byte[] name, long group)
    {
        const int noFollowOrItself = 0x1100;
        if (Libc.ChangeOwnerAt(Descriptor, ref name[0], uint.MaxValue, (uint)group, noFollowOrItself) != 0 && Marshal.GetLastPInvokeError() is var error and not NotThere)
        {
            throw Failure(Text(name), error);
        }
    }

    /// <summary>Removes a file, or an empty directory, and returns the kernel's error number; 0 when it is gone.</summary>
    public int Remove(byte[] name, bool directory)
    {
        const int removeDirectory = 0x200;
        return Libc.UnlinkAt(Descriptor, ref name[0], directory ? removeDirectory : 0) == 0 ? 0 : Marshal.GetLastPInvokeError();
    }

    /// <summary>Moves an entry into another directory and returns the kernel's error number; 0 when it is there.</summary>
    public int Move(byte[] name, HeldFile directory, byte[] newName) =>
        Libc.RenameAt(Descriptor, ref name[0], directory.Descriptor, ref newName[0]) == 0 ? 0 : Marshal.GetLastPInvokeError();

    public void Dispose() => _handle.Dispose();

    private int Descriptor => (int)_handle.DangerousGetHandle();

    private static byte[] Terminated(string path) => Encoding.UTF8.GetBytes(path + '\0');

    private static string Text(byte[] path) => Encoding.UTF8.GetString(path.AsSpan()[..^1]);

    private static IOException Failure(string path, int error) => new($"open {path}: {Marshal.GetPInvokeErrorMessage(error)}");

    private static SafeFileHandle? Open(int directory, byte[] path, ulong flags, ulong resolve, out int error)
    {
        const int openat2 = 437; // The same on every architecture.
        var how = new OpenHow(flags | CloseOnExec, Mode: 0, resolve);
        var descriptor = Libc.SystemCall(openat2, directory, ref path[0], ref how, HowSize);
        error = descriptor < 0 ? Marshal.GetLastPInvokeError() : 0;
        return descriptor < 0 ? null : new SafeFileHandle(descriptor, ownsHandle: true);
    }
}
