using Trireme.Component.Resources;

namespace Trireme.Kubelet.Cgroups;

/// <summary>The kernel's freezer, on cgroup v1 and v2.</summary>
internal static class CgroupFreezer
{
    /// <exception cref="IOException">The cgroup is gone, or this node has no freezer.</exception>
    public static void SetFrozen(this Cgroup cgroup, bool isFrozen)
    {
        var (frozen, thawed) = cgroup.IsUnified ? ("1", "0") : ("FROZEN", "THAWED");
        File.WriteAllText(FileOf(cgroup, "cgroup.freeze", "freezer.state"), isFrozen ? frozen : thawed);
    }

    /// <summary>False if the cgroup is gone, or this node has no freezer.</summary>
    public static bool TrySetFrozen(this Cgroup cgroup, bool isFrozen)
    {
        try
        {
            cgroup.SetFrozen(isFrozen);
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Whether all of its processes have stopped.</summary>
    public static bool IsFrozen(this Cgroup cgroup) =>
        KernelFile
            .Text(FileOf(cgroup, "cgroup.events", "freezer.state"))
            .Contains(cgroup.IsUnified ? "frozen 1" : "FROZEN", StringComparison.Ordinal);

    private static string FileOf(Cgroup cgroup, string unified, string legacy) =>
        $"{cgroup.DirectoryOf("freezer")}/{(cgroup.IsUnified ? unified : legacy)}";
}
