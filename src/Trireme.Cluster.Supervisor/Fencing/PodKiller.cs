using System.Globalization;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Fencing;

/// <summary>Kills pods through their cgroups, without the kubelet or the container runtime.</summary>
internal sealed class PodKiller(Cgroup root)
{
    private const int KillSignal = 9;
    private static readonly string[] s_parents = ["/kubepods", "/kubepods/burstable", "/kubepods/besteffort"];

    /// <summary>Kills a pod's processes. True when it had none left and can start no more.</summary>
    public bool TryKill(string uid)
    {
        // Without the controller, a missing directory would prove nothing.
        var isGone = root.HasController("pids");
        foreach (var parent in s_parents)
        {
            isGone &= TryEmpty(root with { Name = $"{root.Name}{parent}/pod{uid}" });
        }

        return isGone;
    }

    private static bool TryEmpty(Cgroup pod)
    {
        var directory = pod.DirectoryOf("pids");
        if (!Directory.Exists(directory))
        {
            return true;
        }

        try
        {
            // This also fails a container start that is under way. The kubelet lifts it for the next sandbox.
            File.WriteAllText(pod.FileOf("pids", "max"), "0");
            var processes = Directory
                .EnumerateFiles(directory, "cgroup.procs", SearchOption.AllDirectories)
                .SelectMany(File.ReadLines)
                .Select(line => int.Parse(line, CultureInfo.InvariantCulture))
                .ToList();

            // A process of another PID namespace is listed as 0, which would signal our own process group.
            foreach (var pid in processes.Where(pid => pid > 1))
            {
                _ = Libc.Kill(pid, KillSignal);
            }

            return processes.Count == 0;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Usually a container's cgroup that was removed meanwhile. The caller tries again.
            return false;
        }
    }
}
