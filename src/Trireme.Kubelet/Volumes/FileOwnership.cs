using Trireme.Api.Models.Core.V1;
using Trireme.Component.Files;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Volumes;

/// <summary>Gives a volume to a pod's fsGroup: group of everything in it, group bits like the owner's, new files inherit the group.</summary>
internal static class FileOwnership
{
    private const UnixFileMode ReadWriteMask =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.GroupWrite;

    private const UnixFileMode ReadOnlyMask = UnixFileMode.UserRead | UnixFileMode.GroupRead;
    private const UnixFileMode ExecMask = UnixFileMode.UserExecute | UnixFileMode.GroupExecute;

    /// <summary>Gives a volume that outlives its pods to the fsGroup of one, unless the pod is content with a top directory that has it.</summary>
    public static void GiveTo(string path, PodSecurityContext security)
    {
        const UnixFileMode given = ReadWriteMask | ExecMask | UnixFileMode.SetGroup;
        if (security.FsGroup is { } group
            && !(security.FsGroupChangePolicy == PodFSGroupChangePolicy.OnRootMismatch && Linux.GroupOf(path) == group && File.GetUnixFileMode(path).HasFlag(given)))
        {
            SetGroup(path, group, readOnly: false);
        }
    }

    /// <summary>Links are not followed, also not those that a running container puts in a directory's place meanwhile.</summary>
    /// <param name="path">Root of the volume.</param>
    /// <param name="group">The fsGroup.</param>
    /// <param name="readOnly">Whether containers only read it.</param>
    public static void SetGroup(string path, long group, bool readOnly)
    {
        using var root = HeldFile.Open(path);
        var directories = new Stack<byte[]>(["."u8.ToArray()]);
        while (directories.TryPop(out var place))
        {
            using var directory = TryFind(root, [.. place, 0]);
            foreach (var name in directory?.Names() ?? [])
            {
                directory!.ChangeGroup(name, group);
                using var entry = TryFind(directory, name);
                if (entry is not null && OpenToGroup(entry, readOnly) == FileKind.Directory)
                {
                    directories.Push([.. place, (byte)'/', .. name.AsSpan()[..^1]]);
                }
            }
        }

        // Last, so that it says whether all below is done.
        root.ChangeGroup([0], group);
        OpenToGroup(root, readOnly);
    }

    /// <summary>Null for a link, and for what has gone meanwhile.</summary>
    private static HeldFile? TryFind(HeldFile directory, byte[] name)
    {
        try
        {
            return directory.Find(name, Way.NoLinks);
        }
        catch (ForbiddenWayException)
        {
            return null;
        }
    }

    private static FileKind? OpenToGroup(HeldFile file, bool readOnly)
    {
        var kind = file.Kind;
        var mask = readOnly ? ReadOnlyMask : ReadWriteMask;
        if (kind == FileKind.Directory)
        {
            mask |= UnixFileMode.SetGroup | ExecMask;
        }

        File.SetUnixFileMode(file.Path, File.GetUnixFileMode(file.Path) | mask);
        return kind;
    }
}
