using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Component.Resources;
using Trireme.Primitives.Processes;
using static Trireme.Volumes.Nodes.FileSystemType;

namespace Trireme.Volumes.Nodes;

/// <summary>A read-only device cannot be mounted, usually because its journal is not empty.</summary>
internal sealed class ReadOnlyMountException(string message) : IOException(message);

internal enum FileSystemType
{
    /// <summary>A finished superblock was never written.</summary>
    None,
    Xfs,
    Ext4,
}

/// <summary>Creates, checks, mounts and grows the file system on an RBD device.</summary>
internal sealed class FileSystems(CephClient ceph, VolumeSync sync, ILogger logger)
{
    /// <summary>Image metadata: the image was proven blank, and formatting has not finished.</summary>
    internal const string FormattingKey = "trireme.formatting";

    private const long SmallestXfs = 300L << 20;
    private const int XfsInProgressOffset = 126;

    public static long SizeOf(string device) =>
        512 * (KernelFile.Number($"/sys/block/{Path.GetFileName(device)}/size") ?? 0);

    /// <summary>Grows a mounted file system to the size of its device.</summary>
    public static async Task GrowAsync(ClientDirectory client, string device, CancellationToken cancellationToken)
    {
        var result = await TryGrowAsync(client, device, cancellationToken);
        if (!result.Succeeded)
        {
            throw GrowsOnlyOffline(result)
                ? new IOException("this node lacks CAP_SYS_RESOURCE to grow a mounted ext4 volume: recreate the pod")
                : HostTool.Failure("growing the file system", result);
        }
    }

    public async Task MountAsync(
        ClientDirectory client,
        string device,
        VolumeSpec spec,
        CancellationToken cancellationToken
    )
    {
        var head = await ReadHeadAsync(device, spec.Handle, cancellationToken);
        var existing = await DetectAsync(device, head, spec.Handle, cancellationToken);
        var type = existing == None ? await FormatAsync(device, spec, cancellationToken) : existing;

        // A clone or a restored image can be larger than its file system. The way to grow it is chosen before
        // mounting, because a mount cannot be taken back: another process may have copied the mount namespace.
        var mayBeSmall = existing != None && !spec.IsReadOnly;
        var growsOffline = existing == Ext4 && !Ext4Growth.WorksOnline;
        if (mayBeSmall && growsOffline && Ext4Growth.FileSystemSize(head) < SizeOf(device))
        {
            await CheckExt4Async(device, "-pf", cancellationToken);

            // Interrupting an offline resize can damage the file system.
            WarnIfNotGrown(client, await HostTool.TryAsync(["resize2fs", device], CancellationToken.None));
        }
        else if (existing == Ext4 && !spec.IsReadOnly)
        {
            await CheckExt4Async(device, "-p", cancellationToken);
        }

        // Discards return space to the pool. Clones share their source's UUID. Pods get "ro" through bind mounts.
        string[] options =
        [
            "discard",
            .. spec.MountOptions,
            type == Xfs ? "nouuid" : "errors=remount-ro",
            spec.IsReadOnly ? "ro" : "rw",
        ];
        string[] mount =
        [
            "mount",
            client.MountTableArgument,
            "-t",
            NameOf(type),
            "-o",
            string.Join(',', options),
            device,
            client.Mount,
        ];
        if (await HostTool.TryAsync(mount, cancellationToken) is { Succeeded: false } failed)
        {
            var message =
                $"cannot mount {NameOf(type)} with options {string.Join(',', options)}: {failed.FirstErrorLine}";
            throw spec.IsReadOnly ? new ReadOnlyMountException(message) : new IOException(message);
        }

        if (!spec.IsReadOnly && (existing == None || await IsFormattingAsync(spec.Handle, cancellationToken)))
        {
            await FinishFormatAsync(client, cancellationToken);
        }

        if (mayBeSmall && !growsOffline)
        {
            WarnIfNotGrown(client, await TryGrowAsync(client, device, cancellationToken));
        }
    }

    private static Task<ProcessResult> TryGrowAsync(
        ClientDirectory client,
        string device,
        CancellationToken cancellationToken
    )
    {
        var mount = MountEntry.At(client.Mount) ?? throw new IOException($"volume {client.Volume} is not mounted");
        string[] command = mount.Type == NameOf(Xfs) ? ["xfs_growfs", "-d", client.Mount] : ["resize2fs", device];
        return HostTool.TryAsync(command, cancellationToken);
    }

    private static bool GrowsOnlyOffline(ProcessResult result) =>
        result.Errors.Contains("Permission denied to resize", StringComparison.Ordinal);

    private static async Task CheckExt4Async(string device, string flags, CancellationToken cancellationToken)
    {
        // Codes 1 to 3 mean that errors were corrected.
        if (await HostTool.TryAsync(["e2fsck", flags, device], cancellationToken) is { ExitCode: < 0 or > 3 } result)
        {
            throw HostTool.Failure("e2fsck", result);
        }
    }

    private static IOException NotBlank(VolumeHandle volume) =>
        new($"volume {volume} holds data but no xfs or ext4 file system, so it is not formatted");

    private static async Task<byte[]> ReadHeadAsync(
        string device,
        VolumeHandle volume,
        CancellationToken cancellationToken
    )
    {
        var dump = await HostTool.RunAsync(["od", "-An", "-v", "-tx1", "-N2048", device], cancellationToken);
        var head = Convert.FromHexString(string.Concat(dump.Where(char.IsAsciiHexDigit)));
        return head.Length == 2048 ? head : throw new IOException($"cannot read the superblock of volume {volume}");
    }

    private static string NameOf(FileSystemType type) => type == Xfs ? "xfs" : "ext4";

    private static async Task<FileSystemType> DetectAsync(
        string device,
        byte[] head,
        VolumeHandle volume,
        CancellationToken cancellationToken
    )
    {
        // blkid cannot decide this: it reports a read error and an empty device alike.
        var isUnfinishedXfs = head.AsSpan().StartsWith("XFSB"u8) && head[XfsInProgressOffset] != 0;
        if (isUnfinishedXfs || Array.TrueForAll(head, value => value == 0))
        {
            return None;
        }

        var found = await HostTool.TryAsync(["blkid", "-p", "-s", "TYPE", "-o", "value", device], cancellationToken);
        return found.Output.Trim() switch
        {
            "xfs" => Xfs,
            "ext4" or "ext3" or "ext2" => Ext4,
            _ when found.ExitCode is 0 or 2 => throw NotBlank(volume),
            _ => throw HostTool.Failure("blkid", found),
        };
    }

    private async Task<FileSystemType> FormatAsync(string device, VolumeSpec spec, CancellationToken cancellationToken)
    {
        if (spec.IsReadOnly)
        {
            throw new IOException($"volume {spec.Handle} is read-only and has no file system");
        }

        var fitsXfs = SizeOf(device) >= SmallestXfs;
        var type = spec.FileSystem switch
        {
            "" => fitsXfs ? Xfs : Ext4,
            "xfs" => fitsXfs ? Xfs : throw new IOException("xfs needs a volume of at least 300Mi"),
            _ => Ext4,
        };

        // A zeroed superblock may be damage. Only Ceph knows that nothing was ever written.
        var image = spec.Handle.ImageSpec;
        var written = await ceph.RbdAsync(["diff", image, "--format", "json"], HostTool.IoTimeout, cancellationToken);
        if (written.Trim() == "[]")
        {
            await ceph.RbdAsync(["image-meta", "set", image, FormattingKey, NameOf(type)], cancellationToken);
        }
        else if (!await IsFormattingAsync(spec.Handle, cancellationToken))
        {
            throw NotBlank(spec.Handle);
        }

        await HostTool.RunAsync(await PortableFormat.CommandAsync(type, device, cancellationToken), cancellationToken);
        logger.LogInformation("Formatted volume {Volume} as {Type}", spec.Handle, NameOf(type));
        return type;
    }

    private async Task<bool> IsFormattingAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        var metadata = await ceph.QueryRbdAsync(["image-meta", "list", volume.ImageSpec], cancellationToken);
        return metadata.TryGetProperty(FormattingKey, out _);
    }

    private async Task FinishFormatAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        // Like a local volume, a new one is empty and writable for any user. initdb refuses lost+found.
        if (await HostTool.RunAsync(["ls", "-A", client.Mount], cancellationToken) is "" or "lost+found")
        {
            await HostTool.RunAsync(["rm", "-df", Path.Combine(client.Mount, "lost+found")], cancellationToken);
            await HostTool.RunAsync(["chmod", "0777", client.Mount], cancellationToken);
            if (await sync.RunAsync(client.Mount, HostTool.IoTimeout, cancellationToken) != SyncOutcome.Written)
            {
                throw new IOException($"cannot write the new file system of volume {client.Volume}");
            }
        }

        await ceph.RbdAsync(["image-meta", "remove", client.Volume.ImageSpec, FormattingKey], cancellationToken);
    }

    private void WarnIfNotGrown(ClientDirectory client, ProcessResult result)
    {
        if (!result.Succeeded)
        {
            logger.LogWarning("Failed to grow volume {Volume}: {Error}", client.Volume, result.LastErrorLine);
        }
    }
}
