using System.Buffers;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Component.Files;

/// <content>What a backup reads of a file, without disturbing the program that uses it.</content>
public sealed partial class HeldFile
{
    /// <summary>The status of an entry of this directory, not of what it links to. Null if it is gone.</summary>
    /// <param name="name">Ends with a zero. A zero alone means this file itself.</param>
    public FileStatus? StatusOf(byte[] name)
    {
        const int NoFollowOrItself = 0x1100;
        const uint BasicFields = 0x7ff;
        FileStatus status = default;
        if (
            Libc.Statx(
                Descriptor,
                ref name[0],
                NoFollowOrItself,
                BasicFields,
                ref Unsafe.As<FileStatus, long>(ref status)
            ) == 0
        )
        {
            return status;
        }

        var error = Marshal.GetLastPInvokeError();
        return error == NotThere ? null : throw Failure(Text(name), error);
    }

    /// <summary>Null if the entry is gone, or is no longer a link.</summary>
    public byte[]? ReadLink(byte[] name)
    {
        const int NoLink = 22;
        var target = new byte[4096];
        var length = (int)Libc.ReadLinkAt(Descriptor, ref name[0], ref target[0], (nuint)target.Length);
        if (length >= 0)
        {
            return target[..length];
        }

        var error = Marshal.GetLastPInvokeError();
        return error is NotThere or NoLink ? null : throw Failure(Text(name), error);
    }

    /// <summary>Unlike a FileStream, it takes no lock and leaves the access time alone.</summary>
    public SafeFileHandle OpenForBackup()
    {
        const ulong NoAccessTime = 0x40000;
        return Open(CurrentDirectory, Terminated(Path), NoAccessTime, 0, out var error) ?? throw Failure(Path, error);
    }

    /// <summary>The extended attributes, which include ACLs and capabilities.</summary>
    /// <returns>Null if their values take more than <paramref name="maxTotalBytes"/>.</returns>
    public List<(byte[] Name, byte[] Value)>? ReadAttributes(int maxTotalBytes)
    {
        const int NotSupported = 95;
        const int MaxBytes = 64 << 10;
        var (path, attributes) = (Terminated(Path), new List<(byte[], byte[])>());
        var length = (int)Libc.ListAttributes(ref path[0], ref path[0], 0);
        if (length <= 0)
        {
            var error = Marshal.GetLastPInvokeError();
            return length == 0 || error == NotSupported ? attributes : throw Failure(Path, error);
        }

        // With SELinux, every file has attributes.
        using var buffer = MemoryPool<byte>.Shared.Rent(2 * MaxBytes);
        var names = buffer.Memory.Span[..MaxBytes];
        var value = buffer.Memory.Span[MaxBytes..];
        var totalBytes = 0;
        length = Math.Max(0, (int)Libc.ListAttributes(ref path[0], ref names[0], MaxBytes));
        foreach (var range in names[..length].TrimEnd((byte)0).Split((byte)0))
        {
            byte[] name = [.. names[range], 0];
            if ((int)Libc.GetAttribute(ref path[0], ref name[0], ref value[0], MaxBytes) is >= 0 and var size)
            {
                attributes.Add((name[..^1], value[..size].ToArray()));
                totalBytes += size;
            }

            if (totalBytes > maxTotalBytes)
            {
                return null;
            }
        }

        return attributes;
    }
}
