using System.Text;
using System.Text.Unicode;
using Trireme.Component.Files;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Volumes.Local;

/// <summary>Moves a directory with all its files into a quota project, or with project 0 out of one.</summary>
/// <remarks>
/// No program may use the files meanwhile: the kernel refuses a rename from one project into another. Until all are
/// done, the directory has a project that is not inherited, which tells of an interrupted change.
/// </remarks>
internal static class ProjectTree
{
    private const string NewLink = ".trireme-new-link";

    /// <exception cref="IOException">A file cannot be changed, and the others are partly done.</exception>
    public static void Assign(IProjectQuotas quotas, string path, uint project)
    {
        quotas.SetProject(path, new(project == 0 ? quotas.ProjectOf(path).Id : project));
        using var root = HeldFile.Open(path);
        var directories = new Stack<byte[]>();
        var rootLinks = AssignEntries(root, "."u8.ToArray());
        while (directories.TryPop(out var place))
        {
            using var directory = TryFind(root, [.. place, 0]);
            if (directory is not null)
            {
                AssignEntries(directory, place).ForEach(link => Recreate(directory, link));
            }
        }

        quotas.SetProject(path, new(project, IsInherited: project != 0));
        rootLinks.ForEach(link => Recreate(root, link));

        // Returns the names of the symbolic links that are left to do.
        List<byte[]> AssignEntries(HeldFile directory, byte[] place)
        {
            List<byte[]> links = [];
            foreach (var name in directory.Names())
            {
                using var entry = TryFind(directory, name);
                var kind = entry?.Kind;
                var wanted = new FileProject(project, IsInherited: project != 0 && kind == FileKind.Directory);
                if (kind is FileKind.Directory or FileKind.Regular && quotas.ProjectOf(entry!.Path) != wanted)
                {
                    quotas.SetProject(entry.Path, wanted);
                }

                if (kind == FileKind.Directory)
                {
                    directories.Push([.. place, (byte)'/', .. name.AsSpan()[..^1]]);
                }
                else if (entry is null && project != 0)
                {
                    links.Add(name);
                }
            }

            return links;
        }
    }

    /// <summary>A link has the project that it was created in. One from outside could never be renamed.</summary>
    private static void Recreate(HeldFile directory, byte[] name)
    {
        if (
            directory.ReadLink(name) is not { } target
            || !Utf8.IsValid(target)
            || directory.StatusOf(name) is not { } old
        )
        {
            return;
        }

        var link = Path.Combine(directory.Path, NewLink);
        File.Delete(link);
        File.CreateSymbolicLink(link, Encoding.UTF8.GetString(target));
        Linux.ChangeOwner(link, old.User, old.Group);
        if (directory.Move(Encoding.UTF8.GetBytes(NewLink + '\0'), directory, name) != 0)
        {
            File.Delete(link);
        }
    }

    /// <summary>Null for a symbolic link, and for another file system.</summary>
    private static HeldFile? TryFind(HeldFile directory, byte[] name)
    {
        try
        {
            return directory.Find(name, Way.NoLinks | Way.SameMount);
        }
        catch (ForbiddenWayException)
        {
            return null;
        }
    }
}
