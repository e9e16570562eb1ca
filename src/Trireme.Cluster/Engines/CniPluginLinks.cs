using Trireme.Component.Mounts;

namespace Trireme.Cluster.Engines;

/// <summary>Offers the standard CNI plugins in the directory where other networks install theirs.</summary>
internal static class CniPluginLinks
{
    /// <summary>Links each plugin, unless an installer has put its own in that place.</summary>
    public static void Write(string plugins, string target)
    {
        Directory.CreateDirectory(target);

        // The system's directory may be our link at /opt/cni/bin.
        if (!Directory.Exists(plugins) || MountPoints.RealPath(plugins) == MountPoints.RealPath(target))
        {
            return;
        }

        foreach (var plugin in Directory.GetFiles(plugins))
        {
            var link = new FileInfo(Path.Combine(target, Path.GetFileName(plugin)));
            if (link is not { Exists: true, LinkTarget: null } && link.LinkTarget != plugin)
            {
                // A pod may be starting, so the name must never be missing.
                var temporary = Path.Combine(target, "." + Path.GetRandomFileName());
                File.CreateSymbolicLink(temporary, plugin);
                File.Move(temporary, link.FullName, overwrite: true);
            }
        }
    }
}
