using System.Text;
using Trireme.Component.Files;

namespace Trireme.Kubelet.Os;

/// <summary>Removes directories that pods have filled, whatever they put there.</summary>
internal static class Removal
{
    private const int IsDirectory = 21;
    private const int NotThere = 2;

    /// <summary>
    /// Removes a directory and everything in it; false when something had to stay. No link is followed and nothing is removed through a mount. Depth, length
    /// of paths and bytes of names do not count: what a subdirectory holds is moved to the top and removed there.
    /// </summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static bool TryRemove(string directory)
    {
        if (!Directory.Exists(directory))
        {
            return true;
        }

        if (!TryEmpty(directory))
        {
            return false;
        }

        Directory.Delete(directory);
        return true;
    }

    /// <summary>Like <see cref="TryRemove(string)"/>, but keeps the directory itself.</summary>
    public static bool TryEmpty(string directory)
    {
        using var top = HeldFile.Open(directory);
        var stays = new HashSet<string>(StringComparer.Ordinal);
        while (top.Names().Where(n => !stays.Contains(Convert.ToHexString(n))).ToList() is { Count: > 0 } names)
        {
            foreach (var name in names.Where(n => !TryRemove(top, n)))
            {
                stays.Add(Convert.ToHexString(name));
            }
        }

        return stays.Count == 0;
    }

    private static bool TryRemove(HeldFile top, byte[] name)
    {
        if (TryRemoveEntry(top, name))
        {
            return true;
        }

        try
        {
            using var directory = top.Find(name, Way.NoLinks | Way.SameMount);
            if (directory is null || directory.Kind != FileKind.Directory)
            {
                return directory is null;
            }

            foreach (var inner in directory.Names())
            {
                if (!TryRemoveEntry(directory, inner) && !TryMoveUp(directory, inner, top))
                {
                    return false;
                }
            }
        }
        catch (ForbiddenWayException)
        {
            return false;
        }

        return TryRemoveEntry(top, name);
    }

    private static bool TryRemoveEntry(HeldFile directory, byte[] name) => directory.Remove(name, directory: false) switch
    {
        0 or NotThere => true,
        IsDirectory => directory.Remove(name, directory: true) is 0 or NotThere,
        _ => false,
    };

    /// <summary>Under a name that nobody can have taken.</summary>
    private static bool TryMoveUp(HeldFile directory, byte[] name, HeldFile top) =>
        directory.Move(name, top, Encoding.ASCII.GetBytes($"..removed-{Guid.NewGuid():N}\0")) is 0 or NotThere;
}
