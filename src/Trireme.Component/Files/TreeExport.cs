using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Trireme.Component.Resources;

namespace Trireme.Component.Files;

/// <summary>Lists a directory tree as <see cref="TreeFrame"/>s, and reads only the entries that have changed.</summary>
/// <remarks>Pods may be writing to the tree, so it follows no link and enters no mount. It blocks its thread.</remarks>
/// <param name="output">Receives the frames.</param>
/// <param name="known">The stamps of the entries that the reader has.</param>
/// <param name="time">Tells recent changes from settled ones.</param>
public sealed class TreeExport(TreeOutput output, IReadOnlySet<UInt128> known, TimeProvider time)
{
    // What tar, and any program that uses paths, can extract.
    private const int MaxPathLength = 4095;
    private const Way Inside = Way.NoLinks | Way.SameMount;
    private const int MaxAttributeBytes = TarCheck.MaxRecordBytes / 2;
    private const int LateBatchBytes = 4 << 20;

    // What the runtime needs beside the bytes of a name in a list, and of a path in a dictionary.
    private const int NameOverhead = 48;
    private const int LinkOverhead = 96;

    private static readonly byte[] s_itself = [0];

    private readonly Dictionary<ulong, (byte[] Path, uint UnseenLinks)> _firstLinks = [];
    private readonly ArrayBufferWriter<byte> _late = new();
    private long _heldBytes;

    /// <summary>The memory for the names in the open directories, and for files whose hard links are yet to come.</summary>
    /// <remarks>A pod decides on both, but the memory is not charged to it. A tree that needs more fails.</remarks>
    public long MaxHeldBytes { get; init; } = 256 << 20;

    /// <summary>Leaves out files that are being written, because a later pass must read them anyway.</summary>
    public bool SkipsBusyFiles { get; init; }

    /// <summary>Whether the tree is a CephFS snapshot: its inode numbers vary, and other machines set its times.</summary>
    public bool IsSnapshot { get; init; }

    /// <summary>A failure to read is reported in the output.</summary>
    public void Run(string directory)
    {
        try
        {
            using var root = HeldFile.Open(directory);
            VisitDirectory(root, "."u8.ToArray());
        }
        catch (IOException error) when (error is not TornFrameException)
        {
            var message = Encoding.UTF8.GetBytes(error.Message);
            output.Write([.. new TreeFrame(FrameKind.Error, 0, message.Length).ToBytes(), .. message]);
            output.Flush();
            return;
        }

        output.Write(_late.WrittenSpan);
        output.Write(new TreeFrame(FrameKind.End, 0, 0).ToBytes());
        output.Flush();
    }

    private static FileKind KindOf(FileStatus status) => (FileKind)(status.Mode & 0xF000);

    private static HeldFile? TryFind(HeldFile directory, byte[] name)
    {
        try
        {
            return directory.Find(name, Inside);
        }
        catch (ForbiddenWayException)
        {
            return null; // A mount, or it has just become a link.
        }
    }

    private static UInt128 RandomStamp() => MemoryMarshal.Read<UInt128>(RandomNumberGenerator.GetBytes(16));

    private static string Shortened(byte[] path) =>
        path.Length > 100 ? $"{Encoding.UTF8.GetString(path, 0, 100)}…" : Encoding.UTF8.GetString(path);

    private static byte[] FrameAndHeader(FrameKind kind, UInt128 stamp, TarHeader entry)
    {
        var (header, dataLength) = (entry.ToBytes(), entry.DataLength);
        var length = header.Length + dataLength + TarHeader.PaddingOf(dataLength);
        return [.. new TreeFrame(kind, stamp, length).ToBytes(), .. header];
    }

    private List<byte[]> SortedNames(HeldFile directory, byte[] path)
    {
        var names = new List<byte[]>();
        try
        {
            foreach (var name in directory.EnumerateNames())
            {
                names.Add(name);
                Hold(name.Length + NameOverhead, path);
            }
        }
        catch (IOException) when (directory.StatusOf(s_itself) is null or { Links: 0 })
        {
            // It has been deleted, and so have the entries that were read.
        }

        names.Sort((left, right) => left.AsSpan().SequenceCompareTo(right));
        return names;
    }

    private void Hold(int bytes, byte[] path)
    {
        _heldBytes += bytes;
        if (_heldBytes > MaxHeldBytes)
        {
            throw new IOException(
                $"The volume has too many hard links, or too many names in one directory: at {Shortened(path)}, "
                    + $"they need more than {MaxHeldBytes >> 20} MiB of memory"
            );
        }
    }

    private void VisitDirectory(HeldFile directory, byte[] path)
    {
        if (directory.StatusOf(s_itself) is not { } own || KindOf(own) != FileKind.Directory)
        {
            return;
        }

        if (!RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw new IOException($"The directory {Shortened(path)} is nested too deeply");
        }

        AddLate(new(path, own), directory);
        var names = SortedNames(directory, path);
        foreach (var name in names)
        {
            byte[] childPath = [.. path, (byte)'/', .. name.AsSpan()[..^1]];
            if (childPath.Length > MaxPathLength)
            {
                throw new IOException($"The path {Shortened(childPath)} is too long");
            }

            if (directory.StatusOf(name) is { } status && KindOf(status) != FileKind.Socket)
            {
                Visit(directory, name, new(childPath, status));
            }
        }

        _heldBytes -= names.Sum(name => (long)name.Length + NameOverhead);
    }

    private void Visit(HeldFile directory, byte[] name, TarHeader entry)
    {
        var (status, kind) = (entry.Status, KindOf(entry.Status));
        if (kind == FileKind.Directory)
        {
            using var child = TryFind(directory, name);
            if (child is not null)
            {
                VisitDirectory(child, entry.Path);
            }
        }
        else if (status.Links > 1 && _firstLinks.Remove(status.Inode, out var first))
        {
            _heldBytes -= first.Path.Length + LinkOverhead;
            AddLate(entry with { IsHardLink = true, Target = first.Path }, null);
            AwaitLinks(status.Inode, first.Path, first.UnseenLinks - 1);
        }
        else if ((TryReuse(FrameKind.Entry, entry) || TryWrite(directory, name, entry)) && status.Links > 1)
        {
            AwaitLinks(status.Inode, entry.Path, status.Links - 1);
        }
    }

    private void AwaitLinks(ulong inode, byte[] path, uint unseenLinks)
    {
        if (unseenLinks > 0)
        {
            Hold(path.Length + LinkOverhead, path);
            _firstLinks[inode] = (path, unseenLinks);
        }
    }

    private bool TryWrite(HeldFile directory, byte[] name, TarHeader entry)
    {
        var kind = KindOf(entry.Status);
        if (kind == FileKind.Regular)
        {
            return !(SkipsBusyFiles && IsRecent(entry.Status)) && TryWriteFile(directory, name, entry.Path);
        }

        if (kind == FileKind.Link && (entry = entry with { Target = directory.ReadLink(name) }).Target is null)
        {
            return false;
        }

        output.Write(FrameAndHeader(FrameKind.Entry, NewStamp(entry), entry));
        return true;
    }

    private bool TryWriteFile(HeldFile directory, byte[] name, byte[] path)
    {
        using var held = TryFind(directory, name);
        if (held?.StatusOf(s_itself) is not { } status || KindOf(status) != FileKind.Regular)
        {
            return false;
        }

        using var file = held.OpenForBackup();
        var entry = new TarHeader(path, status)
        {
            Attributes = AttributesOf(held, path),
            Extents = status.Bytes < status.Length ? FileData.Extents(file, status.Length) : [(0, status.Length)],
        };
        var isRecent = IsRecent(status);
        if (!IsSnapshot && !isRecent)
        {
            FileData.CleanPages(file);
        }

        output.Write(FrameAndHeader(FrameKind.Entry, isRecent ? RandomStamp() : StampOf(entry), entry));
        try
        {
            entry.Extents.ForEach(extent => output.Copy(file, extent.Offset, extent.Length));
        }
        catch (IOException error)
        {
            throw new TornFrameException($"{Encoding.UTF8.GetString(path)}: {error.Message}", error);
        }

        output.Write(new byte[TarHeader.PaddingOf(entry.DataLength)]);
        return true;
    }

    // They are written in batches, so that a restore finds them in few chunks.
    private void AddLate(TarHeader entry, HeldFile? file)
    {
        if (TryReuse(FrameKind.LateEntry, entry))
        {
            return;
        }

        var whole = entry with { Attributes = file is null ? [] : AttributesOf(file, entry.Path) };
        _late.Write(FrameAndHeader(FrameKind.LateEntry, NewStamp(entry), whole));
        if (_late.WrittenCount >= LateBatchBytes)
        {
            output.Write(_late.WrittenSpan);
            _late.ResetWrittenCount();
        }
    }

    private List<(byte[] Name, byte[] Value)> AttributesOf(HeldFile file, byte[] path) =>
        file.ReadAttributes(MaxAttributeBytes)
            ?.FindAll(attribute => !(IsSnapshot && attribute.Name.AsSpan().StartsWith("ceph."u8)))
        ?? throw new IOException(
            $"The extended attributes of {Shortened(path)} take more than {MaxAttributeBytes >> 20} MiB"
        );

    private bool TryReuse(FrameKind kind, TarHeader entry)
    {
        var stamp = StampOf(entry);
        if (!known.Contains(stamp))
        {
            return false;
        }

        output.Write(new TreeFrame(kind, stamp, 0).ToBytes());
        return true;
    }

    // File times are coarse, so a recent file can change again without a new time. It never counts as known.
    private bool IsRecent(FileStatus status) =>
        status.Changed.Seconds >= time.GetUtcNow().ToUnixTimeSeconds() - (IsSnapshot ? 60 : 2);

    private UInt128 NewStamp(TarHeader entry) => IsRecent(entry.Status) ? RandomStamp() : StampOf(entry);

    private UInt128 StampOf(TarHeader entry)
    {
        var status = entry.Status;
        ReadOnlySpan<long> fields =
        [
            status.Mode,
            status.User,
            status.Group,
            KindOf(status) == FileKind.Directory ? 0 : status.Length,
            IsSnapshot ? 0 : (long)status.Inode,
            status.Modified.Seconds,
            status.Modified.Nanoseconds,
            status.Changed.Seconds,
            status.Changed.Nanoseconds,
        ];
        byte[] input = [.. MemoryMarshal.AsBytes(fields), .. entry.Path, 0, .. entry.IsHardLink ? entry.Target! : []];
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(input, hash);
        return BinaryPrimitives.ReadUInt128LittleEndian(hash);
    }

    /// <summary>A failure inside an entry, after which the output cannot be continued.</summary>
    private sealed class TornFrameException(string message, Exception inner) : IOException(message, inner);
}
