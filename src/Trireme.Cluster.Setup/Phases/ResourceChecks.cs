using Trireme.Cluster.Preflight;
using Trireme.Component.Resources;

namespace Trireme.Cluster.Phases;

/// <summary>Preflight: whether the machine can keep pods from starving the system.</summary>
internal static class ResourceChecks
{
    private static readonly string[] s_controllers = ["cpu", "memory", "pids"];

    private static readonly string[] s_raspberryPiCommandLines = ["boot/firmware/cmdline.txt", "boot/cmdline.txt"];

    public static IEnumerable<PreflightFinding> MissingControllers(MachineConfig config, Cgroup root, string fileSystem)
    {
        foreach (var controller in s_controllers.Where(c => config.IsNode && !root.HasController(c)))
        {
            var remedy =
                controller == "memory"
                    ? "reboot with cgroup_enable=memory, and without cgroup_disable=memory, on the kernel command line"
                    : "enable it in the kernel, or delegate it to this container";
            var message = $"The {controller} cgroup controller is missing, so pods cannot be limited: {remedy}";
            yield return new("cgroups", true, message, controller == "memory" ? EnableMemory(fileSystem) : []);
        }
    }

    public static IEnumerable<string> Problems(MachineConfig config, MachineResources capacity)
    {
        if (!config.IsNode)
        {
            yield break;
        }

        var reserved = config.Reserved(capacity);
        if (reserved.MemoryBytes >= capacity.MemoryBytes)
        {
            yield return $"reservedMemory leaves nothing for pods: this machine has {capacity.MemoryBytes >> 20}Mi";
        }

        if (reserved.MilliCpu >= capacity.MilliCpu)
        {
            yield return $"reservedCPU leaves nothing for pods: this machine has {capacity.MilliCpu}m";
        }

        if (reserved.Pids >= capacity.Pids)
        {
            yield return $"reservedPIDs leaves nothing for pods: this machine has {capacity.Pids}";
        }
    }

    // The reboot is left to the operator.
    private static string[] EnableMemory(string fileSystem)
    {
        if (
            s_raspberryPiCommandLines.Select(file => Path.Combine(fileSystem, file)).FirstOrDefault(File.Exists) is
            { } path
        )
        {
            return [$"sed -i '1{{/cgroup_enable=memory/!s/[[:space:]]*$/ cgroup_enable=memory/}}' {path}"];
        }

        var grub = Path.Combine(fileSystem, "etc/default/grub");
        if (!File.Exists(grub) || !File.ReadAllText(grub).Contains("cgroup_disable=memory", StringComparison.Ordinal))
        {
            return [];
        }

        return File.Exists(Path.Combine(fileSystem, "usr/sbin/grubby"))
            ? ["grubby --update-kernel=ALL --remove-args=cgroup_disable=memory"]
            : [$"sed -i 's/cgroup_disable=memory//g' {grub}", "update-grub"];
    }
}
