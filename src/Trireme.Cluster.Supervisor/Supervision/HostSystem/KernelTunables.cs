using System.Globalization;
using Trireme.Component.Resources;

namespace Trireme.Cluster.Supervision.HostSystem;

/// <summary>Host-wide sysctls, as Kubernetes sets them: reboot after a crash, and leave memory limits to cgroups.</summary>
internal static class KernelTunables
{
    // PROC_PID_INIT_INO, a constant of the kernel.
    private const string InitialPidNamespace = "pid:[4026531836]";

    private static readonly (string File, string Value)[] s_wanted =
    [
        ("kernel/panic", "10"),
        ("kernel/panic_on_oops", "1"),
        ("vm/overcommit_memory", "1"),
    ];

    private static readonly (string File, long Value)[] s_minimums =
    [
        // All network namespaces share one neighbour table of 1,024 entries, and pods on a bridge learn each other.
        ("net/ipv4/neigh/default/gc_thresh2", 8192),
        ("net/ipv4/neigh/default/gc_thresh3", 16384),
        ("net/ipv6/neigh/default/gc_thresh2", 8192),
        ("net/ipv6/neigh/default/gc_thresh3", 16384),
        // With cgroup v2, containerd's shims take one inotify instance for each container and sandbox. Root has 128.
        ("fs/inotify/max_user_instances", 8192),
        ("fs/inotify/max_user_watches", 524288),
    ];

    /// <summary>False in a container or a lab machine, whose kernel belongs to the host.</summary>
    public static bool OwnsKernel => new FileInfo("/proc/self/ns/pid").LinkTarget == InitialPidNamespace;

    /// <summary>Sets switches that are 0, as any other value is the operator's choice, and raises low limits.</summary>
    /// <param name="sysctls">The directory of sysctls.</param>
    public static void Ensure(string sysctls)
    {
        foreach (var (file, value) in s_wanted)
        {
            var path = Path.Combine(sysctls, file);
            if (KernelFile.Number(path) == 0)
            {
                File.WriteAllText(path, value);
            }
        }

        foreach (var (file, minimum) in s_minimums)
        {
            var path = Path.Combine(sysctls, file);
            if (KernelFile.Number(path) < minimum)
            {
                File.WriteAllText(path, minimum.ToString(CultureInfo.InvariantCulture));
            }
        }
    }
}
