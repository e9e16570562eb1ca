using System.Globalization;
using Trireme.Component.Mounts;
using Trireme.Primitives.Processes;

namespace Trireme.Kubelet.Volumes.Local;

/// <summary>Formats, checks, mounts and grows the file system on a local volume's block device.</summary>
/// <remarks>Commands are not cancelled with their pod: an interrupted mkfs would block the next one.</remarks>
internal sealed class LocalDevice(string path)
{
    private const int NoSignature = 2;
    private const int UncorrectedErrors = 4;

    private static readonly TimeSpan s_timeout = TimeSpan.FromHours(1);

    public async Task<long> SizeAsync() =>
        long.Parse(await RunAsync("blockdev", "--getsize64", path), CultureInfo.InvariantCulture);

    /// <summary>The type of its file system; null if the device has no signature or cannot be read.</summary>
    /// <exception cref="VolumeException">It has the signature of something else.</exception>
    public async Task<string?> DetectAsync()
    {
        var result = await TryRunAsync("blkid", "--probe", "--output", "export", path);
        if (result.ExitCode is not (0 or NoSignature))
        {
            throw Failure("blkid", result);
        }

        var tags = result.Output.Split('\n').Select(line => line.Split('=', 2)).ToLookup(tag => tag[0], tag => tag[^1]);
        return (tags["TYPE"].FirstOrDefault(), tags["PTTYPE"].FirstOrDefault()) switch
        {
            ({ } type, _) when tags["USAGE"].Contains("filesystem") => type,
            ({ } type, _) => throw NotBlank($"{type} data"),
            (_, { } table) => throw NotBlank($"a {table} partition table"),
            _ => null,
        };
    }

    /// <summary>Creates a file system on a device without a signature, if it also reads as blank.</summary>
    public async Task FormatAsync(string type, CancellationToken cancellationToken)
    {
        string[] options = type switch
        {
            _ when IsExt(type) => ["-m0"],
            "xfs" => [],
            _ => throw new VolumeException(
                $"cannot create fsType \"{type}\": use ext4 or xfs, or format {path} yourself"
            ),
        };
        using (var handle = File.OpenHandle(path, share: FileShare.ReadWrite))
        {
            if (!await DeviceSamples.AreBlankAsync(handle, await SizeAsync(), cancellationToken))
            {
                throw NotBlank("data of an unknown format");
            }
        }

        // Without a force flag, mkfs also refuses a device that the kernel is using.
        await RunAsync($"mkfs.{type}", ["-q", .. options, path]);
    }

    /// <summary>Makes the repairs that are safe without an operator. e2fsck skips a mounted file system.</summary>
    public async Task CheckAsync(string type)
    {
        if (
            IsExt(type)
            && await TryRunAsync("e2fsck", "-p", path) is { ExitCode: > 0 } result
            && (result.ExitCode & UncorrectedErrors) != 0
        )
        {
            throw new VolumeException($"the file system on {path} is damaged: run 'e2fsck {path}' on the node");
        }
    }

    public async Task MountAsync(string type, IEnumerable<string> options, string mountPoint)
    {
        Directory.CreateDirectory(mountPoint);
        await RunAsync(
            "mount",
            "--no-mtab",
            "-t",
            type,
            "-o",
            string.Join(',', options.Prepend("defaults")),
            path,
            mountPoint
        );

        // With "nofail", success means nothing, and the pod would write to the node's own disk.
        if (!MountPoints.IsMountPoint(mountPoint))
        {
            throw new VolumeException($"mount did not mount {path}: check the volume's mountOptions");
        }
    }

    /// <summary>Grows the mounted file system to the size of the device.</summary>
    public async Task GrowAsync(string mountPoint)
    {
        var type = await DetectAsync();
        await (
            type switch
            {
                _ when IsExt(type) => RunAsync("resize2fs", path),
                "xfs" => RunAsync("xfs_growfs", "-d", mountPoint),
                _ => throw new VolumeException(
                    $"cannot grow the {type} file system on {path}: only ext4 and xfs can grow"
                ),
            }
        );
    }

    public static bool IsExt(string? type) => type is "ext2" or "ext3" or "ext4";

    private static Task<ProcessResult> TryRunAsync(string program, params string[] arguments) =>
        new ChildProcess(program, arguments, s_timeout).RunAsync(CancellationToken.None);

    private async Task<string> RunAsync(string program, params string[] arguments)
    {
        var result = await TryRunAsync(program, arguments);
        return result.Succeeded ? result.Output : throw Failure(program, result);
    }

    // resize2fs prints its version before the cause, and mkfs.xfs its usage after it.
    private VolumeException Failure(string program, ProcessResult result)
    {
        var lines = result.Error!.Split('\n', StringSplitOptions.TrimEntries);
        return new($"{program} failed for {path}: {string.Join(' ', lines.Take(2))}");
    }

    private VolumeException NotBlank(string content) =>
        new($"{path} holds {content}, so it is not formatted: check the path, or format it yourself");
}
