using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Volumes;

/// <summary>Makes the mount points of other volumes inside a ConfigMap, Secret or projected volume.</summary>
/// <remarks>Such a volume is always mounted read-only, so the runtime cannot make them.</remarks>
internal static class NestedMountPoints
{
    /// <summary>Call it before the content is written.</summary>
    /// <param name="directory">Root of the volume.</param>
    /// <param name="pod">The pod.</param>
    /// <param name="volume">Name of the volume.</param>
    /// <param name="files">Its content. A file that is mounted over stays a file.</param>
    public static void Create(string directory, Pod pod, string volume, IReadOnlyDictionary<string, VolumeFile> files)
    {
        foreach (var path in pod.EveryContainer().SelectMany(container => Within(volume, container.VolumeMounts ?? [])))
        {
            var top = path.Split('/')[0];

            // A link leads into content that the next update deletes, and names with two dots are the writer's.
            var isTaken =
                files.ContainsKey(path)
                || top.StartsWith("..", StringComparison.Ordinal)
                || new FileInfo(Path.Combine(directory, top)).LinkTarget is not null;
            if (!isTaken)
            {
                Directory.CreateDirectory(Path.Combine(directory, path));
            }
        }
    }

    /// <summary>The mounts whose closest enclosing mount is the whole of this volume, relative to it.</summary>
    private static IEnumerable<string> Within(string volume, List<VolumeMount> mounts)
    {
        var places = mounts
            .Where(mount => mount.MountPath?.Contains('\0', StringComparison.Ordinal) == false)
            .Select(mount => (Mount: mount, Path: Path.GetFullPath($"{mount.MountPath}/", "/")))
            .OrderByDescending(place => place.Path.Length)
            .ToList();
        foreach (var (_, inner) in places)
        {
            var (outer, outerPath) = places.Find(place =>
                place.Path != inner && inner.StartsWith(place.Path, StringComparison.Ordinal)
            );
            if (outer is { SubPath: null or "", SubPathExpr: null or "" } && outer.Name == volume)
            {
                yield return inner[outerPath.Length..^1];
            }
        }
    }
}
