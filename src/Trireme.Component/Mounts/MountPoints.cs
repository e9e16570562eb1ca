namespace Trireme.Component.Mounts;

/// <summary>What is mounted where, from the kernel's own list.</summary>
public static class MountPoints
{
    public static bool IsMountPoint(string path) => Read().Contains(path);

    /// <summary>Whether the mount that holds a path has the option <c>ro</c>. An error makes only its file system read-only.</summary>
    public static bool IsMountedReadOnly(string path) =>
        File.ReadLines("/proc/self/mountinfo")
            .Select(line => line.Split(' '))
            .Where(fields => (path + "/").StartsWith(Unescape(fields[4]).TrimEnd('/') + "/", StringComparison.Ordinal))
            .OrderBy(fields => fields[4].Length)
            .LastOrDefault()?[5].Split(',')[0] == "ro";

    /// <summary>An absolute path without links, as the kernel's list has it. What does not exist of it stays as it is.</summary>
    /// <exception cref="IOException">Links lead in a circle.</exception>
    public static string RealPath(string path)
    {
        if (Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(path)) is not { } parent)
        {
            return path;
        }

        var own = new FileInfo(Path.Combine(RealPath(parent), Path.GetFileName(Path.TrimEndingDirectorySeparator(path))));
        return own.LinkTarget is null ? own.FullName : RealPath(own.ResolveLinkTarget(returnFinalTarget: true)!.FullName);
    }

    /// <summary>Mount points at or below a directory, deepest first.</summary>
    public static IReadOnlyList<string> Below(string directory) =>
        [.. Read().Where(p => p == directory || p.StartsWith(directory + "/", StringComparison.Ordinal)).OrderByDescending(p => p.Length)];

    /// <summary>Removes a directory and all in it, unless something is still mounted there: that is somebody else's data, on a server perhaps that others use too.</summary>
    /// <exception cref="IOException">Something is mounted at or below it; nothing was removed.</exception>
    public static void DeleteDirectory(string path)
    {
        if (Below(Path.Combine(RealPath(Path.GetDirectoryName(path)!), Path.GetFileName(path))) is [var mounted, ..])
        {
            throw new IOException($"{mounted} is still mounted: stop the processes that use it and run 'umount {mounted}'");
        }

        Directory.Delete(path, recursive: true);
    }

    private static List<string> Read() =>
        [.. File.ReadLines("/proc/self/mountinfo").Select(line => Unescape(line.Split(' ')[4]))];

    /// <summary>Decodes a path as /proc/self/mountinfo shows it.</summary>
    public static string Unescape(string path) => path.Contains('\\', StringComparison.Ordinal)
        ? path.Replace("\\040", " ", StringComparison.Ordinal).Replace("\\011", "\t", StringComparison.Ordinal)
            .Replace("\\012", "\n", StringComparison.Ordinal).Replace("\\134", "\\", StringComparison.Ordinal)
        : path;
}
