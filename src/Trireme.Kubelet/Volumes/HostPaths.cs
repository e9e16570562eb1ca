using Trireme.Api.Models.Core.V1;
using Trireme.Component.Files;
using Trireme.Component.Mounts;
using Trireme.Component.Resources;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Volumes;

/// <summary>Checks and makes what hostPath volumes point to.</summary>
internal static class HostPaths
{
    private const UnixFileMode DirectoryMode = (UnixFileMode)0x1ED; // 0755
    private const UnixFileMode FileMode = (UnixFileMode)0x1A4; // 0644

    /// <exception cref="VolumeException">The path is not of the wanted type.</exception>
    public static void Ensure(string path, string? type)
    {
        switch (type)
        {
            case HostPathType.DirectoryOrCreate when Linux.KindOf(path) is null:
                Directory.CreateDirectory(path, DirectoryMode);
                break;
            case HostPathType.FileOrCreate when Linux.KindOf(path) is null:
                var options = new FileStreamOptions { Mode = System.IO.FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = FileMode };
                new FileStream(path, options).Dispose();
                break;
        }

        var kind = Linux.KindOf(path);
        var fits = type switch
        {
            null or "" => true,
            HostPathType.Directory or HostPathType.DirectoryOrCreate => kind == FileKind.Directory,
            HostPathType.File or HostPathType.FileOrCreate => kind == FileKind.Regular,
            HostPathType.Socket => kind == FileKind.Socket,
            HostPathType.CharDevice => kind == FileKind.CharacterDevice,
            HostPathType.BlockDevice => kind == FileKind.BlockDevice,
            _ => false,
        };
        if (!fits)
        {
            throw new VolumeException($"hostPath type check failed: {path} is not a {Describe(type)}");
        }
    }

    /// <summary>Whether a path is a directory on another disk or file server than the data disk, which has its own check.</summary>
    public static bool IsOnOtherStorage(string path, ulong? dataDevice) =>
        Linux.KindOf(path) == FileKind.Directory
        && MountPoints.RealPath(path).Split('/') is [_, "run", "media", ..] or not [_, "proc" or "sys" or "dev" or "run", ..]
        && FileStatus.Cached(path)?.Device != dataDevice;

    private static string Describe(string? type) => type switch
    {
        HostPathType.Socket => "socket",
        HostPathType.CharDevice => "character device",
        HostPathType.BlockDevice => "block device",
        HostPathType.File or HostPathType.FileOrCreate => "file",
        _ => "directory",
    };
}
