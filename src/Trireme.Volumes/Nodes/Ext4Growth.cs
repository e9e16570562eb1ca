using System.Buffers.Binary;
using System.Globalization;
using Trireme.Component.Resources;

namespace Trireme.Volumes.Nodes;

/// <summary>Decides whether an ext4 file system must be grown before it is mounted.</summary>
internal static class Ext4Growth
{
    private const int SysResourceCapability = 24;
    private const int SuperblockOffset = 1024;
    private const int BlockCountOffset = 0x4;
    private const int BlockSizeOffset = 0x18;
    private const int IncompatibleFeaturesOffset = 0x60;
    private const int BlockCountHighOffset = 0x150;
    private const uint Has64BitCounts = 0x80;

    /// <summary>The kernel grows a mounted ext4 file system only for a process with CAP_SYS_RESOURCE.</summary>
    public static bool WorksOnline { get; } = HasSysResource(KernelFile.Text("/proc/self/status"));

    /// <summary>The size in bytes that the superblock records.</summary>
    /// <param name="head">The first 2 KiB of the device.</param>
    public static long FileSystemSize(ReadOnlySpan<byte> head)
    {
        var superblock = head[SuperblockOffset..];
        var isLarge = (Read(superblock, IncompatibleFeaturesOffset) & Has64BitCounts) != 0;
        var highBlocks = isLarge ? Read(superblock, BlockCountHighOffset) : 0;
        var blocks = (highBlocks << 32) | Read(superblock, BlockCountOffset);
        return blocks * (1024L << (int)Read(superblock, BlockSizeOffset));
    }

    internal static bool HasSysResource(string processStatus) =>
        processStatus.Split('\n').Select(line => line.Split('\t')).FirstOrDefault(fields => fields[0] == "CapEff:")
            is [_, var mask]
        && ((ulong.Parse(mask, NumberStyles.HexNumber, CultureInfo.InvariantCulture) >> SysResourceCapability) & 1)
            != 0;

    private static long Read(ReadOnlySpan<byte> superblock, int offset) =>
        BinaryPrimitives.ReadUInt32LittleEndian(superblock[offset..]);
}
