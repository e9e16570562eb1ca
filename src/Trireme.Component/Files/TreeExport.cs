using System.Buffers.Binary;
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

    private static readonly byte[] s_itself = [0];

    private readonly Dictionary<ulong, byte[]> _firstLinks = [];
    private readonly List<(UInt128 Stamp, TarHeader Header)> _late = [];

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

        // Together and last, so that a restore finds them in few chunks.
        _late.ForEach(late => WriteHeader(FrameKind.LateEntry, late.Stamp, late.Header));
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

    private static List<byte[]> SortedNames(HeldFile directory)
    {
        try
        {
            var names = directory.Names();
            names.Sort((left, right) => left.AsSpan().SequenceCompareTo(right));
            return names;
        }
        catch (IOException) when (directory.StatusOf(s_itself) is null or { Links: 0 })
        {
            return [];
        }
    }

    private void VisitDirectory(HeldFile directory, byte[] path)
    {
        if (directory.StatusOf(s_itself) is not { } own || KindOf(own) != FileKind.Directory)
        {
            return;
        }

        AddLate(new(path, own), directory);
        foreach (var name in SortedNames(directory))
        {
            byte[] childPath = [.. path, (byte)'/', .. name.AsSpan()[..^1]];
            if (childPath.Length > MaxPathLength)
            {
                throw new IOException($"The path {Encoding.UTF8.GetString(childPath, 0, 100)}… is too long");
            }

            if (directory.StatusOf(name) is { } status && KindOf(status) != FileKind.Socket)
            {
                Visit(directory, name, new(childPath, status));
            }
        }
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
        else if (status.Links > 1 && _firstLinks.TryGetValue(status.Inode, out var first))
        {
            AddLate(entry with { IsHardLink = true, Target = first }, null);
        }
        else if ((TryReuse(FrameKind.Entry, entry) || TryWrite(directory, name, entry)) && status.Links > 1)
        {
            _firstLinks[status.Inode] = entry.Path;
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

        WriteHeader(FrameKind.Entry, NewStamp(entry), entry);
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
            Attributes = AttributesOf(held),
            Extents = status.Bytes < status.Length ? FileData.Extents(file, status.Length) : [(0, status.Length)],
        };
        var stamp = NewStamp(entry);
        if (!IsSnapshot && stamp == StampOf(entry))
        {
            FileData.CleanPages(file);
        }

        WriteHeader(FrameKind.Entry, stamp, entry);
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

    private void AddLate(TarHeader entry, HeldFile? file)
    {
        if (!TryReuse(FrameKind.LateEntry, entry))
        {
            _late.Add((NewStamp(entry), entry with { Attributes = file is null ? [] : AttributesOf(file) }));
        }
    }

    private List<(byte[] Name, byte[] Value)> AttributesOf(HeldFile file) =>
        file.ReadAttributes().FindAll(attribute => !(IsSnapshot && attribute.Name.AsSpan().StartsWith("ceph."u8)));

    private bool TryReuse(FrameKind kind, TarHeader entry)
    {
        var stamp = StampOf(entry);
        if (known.Contains(stamp))
        {
            output.Write(new TreeFrame(kind, stamp, 0).ToBytes());
        }

        return known.Contains(stamp);
    }

    private void WriteHeader(FrameKind kind, UInt128 stamp, TarHeader entry)
    {
        var header = entry.ToBytes();
        var length = header.Length + entry.DataLength + TarHeader.PaddingOf(entry.DataLength);
        output.Write(new TreeFrame(kind, stamp, length).ToBytes());
        output.Write(header);
    }

    // File times are coarse, so a recent file can change again without a new time. It never counts as known.
    private bool IsRecent(FileStatus status) =>
        status.Changed.Seconds >= time.GetUtcNow().ToUnixTimeSeconds() - (IsSnapshot ? 60 : 2);

    private UInt128 NewStamp(TarHeader entry) =>
        IsRecent(entry.Status) ? MemoryMarshal.Read<UInt128>(RandomNumberGenerator.GetBytes(16)) : StampOf(entry);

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
