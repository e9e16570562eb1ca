using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Trireme.Component.Mounts;
using Trireme.Primitives;

namespace Trireme.Cluster.Daemons;

/// <summary>A block device, by its name in the kernel.</summary>
internal sealed record BlockDevice(string Name)
{
    private const string Sysfs = "/sys/class/block";
    private const int ReadOnly = 0x80000;
    private const int ReadWrite = 0x80002;
    private const int ReadWriteExclusive = 0x80082;
    private const int Busy = 16;
    private const int Chunk = 1 << 20;

    public string Path => $"/dev/{Name}";

    public long SizeBytes => 512 * long.Parse(File.ReadAllText($"{Sysfs}/{Name}/size"), CultureInfo.InvariantCulture);

    /// <summary>Whether it may be one of the cluster's own volumes, or is in memory.</summary>
    public bool IsUnsuitable => HasPrefix("rbd") || HasPrefix("nbd") || HasPrefix("ram") || HasPrefix("zram");

    /// <summary>The device that a path or link names; null if it is none.</summary>
    public static BlockDevice? Find(string path)
    {
        if (!System.IO.Path.IsPathRooted(path) || !File.Exists(path))
        {
            return null;
        }

        var target = File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName
            ?? System.IO.Path.GetFullPath(path);
        var device = new BlockDevice(System.IO.Path.GetFileName(target));
        return target == device.Path && Directory.Exists($"{Sysfs}/{device.Name}") ? device : null;
    }

    /// <summary>The one device that holds an OSD, whatever its name is now.</summary>
    public static BlockDevice? Locate(Guid osd, long sizeBytes, bool mayBeLoop) =>
        Directory
            .GetDirectories(Sysfs)
            .Select(entry => new BlockDevice(System.IO.Path.GetFileName(entry)))
            .Where(d => !d.IsUnsuitable && (mayBeLoop || !d.HasPrefix("loop")) && d.SizeBytes == sizeBytes)
            // The paths of a multipath device and the members of a mirror show the same label as their holder.
            .Where(d => Directory.GetFileSystemEntries($"{Sysfs}/{d.Name}/holders").Length == 0 && OsdOn(d.Path) == osd)
            .ToList()
            is [var only]
            ? only
            : null;

    /// <summary>
    /// The UUID in the BlueStore label of a device or file; null if there is none, or it is unreadable.
    /// </summary>
    public static Guid? OsdOn(string path)
    {
        var magic = "bluestore block device\n"u8;
        var label = new byte[magic.Length + 36];

        // File.OpenHandle would take an advisory lock, which conflicts with the OSD's.
        using var handle = new SafeFileHandle(Libc.Open(path, ReadOnly), ownsHandle: true);
        try
        {
            var isLabel =
                !handle.IsInvalid
                && RandomAccess.Read(handle, label, 0) == label.Length
                && label.AsSpan().StartsWith(magic);
            return isLabel && Guid.TryParse(Encoding.ASCII.GetString(label.AsSpan(magic.Length)), out var id)
                ? id
                : null;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>The paths of the device and its partitions.</summary>
    public List<string> PathsWithPartitions() =>
        [
            Path,
            .. Directory
                .GetDirectories($"{Sysfs}/{Name}/", Name + "*")
                .Select(p => $"/dev/{System.IO.Path.GetFileName(p)}"),
        ];

    /// <exception cref="PhaseException">The kernel or a process uses the device or one of its partitions.</exception>
    public async Task DemandUnusedAsync(TimeProvider time, CancellationToken cancellationToken)
    {
        // udev, and a process that this one is just starting, may have the device open for a moment.
        for (var attempt = 1; FindUser() is { } user; attempt++)
        {
            if (attempt == 8)
            {
                throw new PhaseException($"{Path} is in use by process {System.IO.Path.GetFileName(user)}");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(250), time, cancellationToken);
        }

        OpenDevice(ReadWriteExclusive).Dispose();
    }

    /// <summary>Describes what the device holds; null if it has no signature and all samples are blank.</summary>
    public async Task<string?> DescribeDataAsync(CancellationToken cancellationToken)
    {
        var found = await CephPrograms.RunAsync(
            "wipefs",
            ["--noheadings", "--output", "TYPE", Path],
            cancellationToken
        );
        if (found.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries) is [_, ..] types)
        {
            return string.Join(", ", types.Distinct());
        }

        using var handle = OpenDevice(ReadOnly);
        return await DeviceSamples.AreBlankAsync(handle, SizeBytes, cancellationToken) ? null : "unknown format";
    }

    /// <summary>Erases signatures and BlueStore's labels. The rest of the data stays readable.</summary>
    public async Task WipeAsync(CancellationToken cancellationToken)
    {
        // This fails if the device is in use.
        await CephPrograms.RunAsync("wipefs", ["--all", Path], cancellationToken);
        using var handle = OpenDevice(ReadWrite);

        // Since Ceph 19, the label has copies at these offsets.
        long[] offsets = [0, 1L << 30, 10L << 30, 100L << 30, 1000L << 30];
        foreach (var offset in offsets.Where(o => o + Chunk <= SizeBytes))
        {
            await RandomAccess.WriteAsync(handle, new byte[Chunk], offset, cancellationToken);
        }

        DiskSync.Flush(handle, Path);
    }

    private static bool HasOpen(string process, List<string> paths)
    {
        try
        {
            // Listing fd itself would stat each open file, and hang on a stalled mount.
            return Directory
                .EnumerateFiles($"{process}/fdinfo")
                .Select(info => new FileInfo($"{process}/fd/{System.IO.Path.GetFileName(info)}").LinkTarget)
                .Any(target => paths.Contains(target ?? ""));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private string? FindUser()
    {
        var paths = PathsWithPartitions();
        return Directory.GetDirectories("/proc").FirstOrDefault(p => char.IsAsciiDigit(p[^1]) && HasOpen(p, paths));
    }

    private bool HasPrefix(string prefix) => Name.StartsWith(prefix, StringComparison.Ordinal);

    private SafeFileHandle OpenDevice(int flags)
    {
        var descriptor = Libc.Open(Path, flags);
        if (descriptor >= 0)
        {
            return new SafeFileHandle(descriptor, ownsHandle: true);
        }

        var error = Marshal.GetLastPInvokeError();
        throw new PhaseException(
            error == Busy
                ? $"{Path} is in use: it or one of its partitions is mounted, or belongs to swap, LVM, RAID or an OSD"
                : $"Cannot open {Path}: {Marshal.GetPInvokeErrorMessage(error)}"
        );
    }
}
