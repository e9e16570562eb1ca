using Trireme.Cluster.Engines;
using Trireme.Cluster.Reboots;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.HostSystem;

/// <summary>The means to reboot this machine.</summary>
/// <param name="RequiredFile">Exists while system updates need a reboot.</param>
/// <param name="StartAsync">Begins an orderly shutdown.</param>
internal sealed record MachineReboot(string RequiredFile, Func<CancellationToken, Task> StartAsync)
{
    public const string Unavailable =
        "its supervisor does not run as the systemd service (in a lab, power the machine off and on once)";

    /// <summary>Returns the release of an installed kernel that is newer than the running one.</summary>
    public Func<string?> FindNewerKernel { get; init; } = static () => null;

    /// <summary>Begins an orderly shutdown after which the machine stays off.</summary>
    public Func<CancellationToken, Task> PowerOffAsync { get; init; } =
        static _ => throw new PhaseException("this machine cannot power itself off");

    /// <summary>Null unless the machine is provably this supervisor's own, and not a host that it shares.</summary>
    public static MachineReboot? Find(MachineDirectory directory) =>
        Choose(
            Environment.GetEnvironmentVariable(Switchboard.Variable),
            new SystemService(directory).RunsThisProcess,
            KernelFile.Text("/proc/1/comm"),
            KernelFile.Text("/proc/self/status")
        );

    internal static MachineReboot? Choose(string? switchboard, bool isInService, string initName, string ownStatus)
    {
        if (switchboard is not null)
        {
            var lab = Path.IsPathRooted(switchboard) ? new LabReboot(Path.GetDirectoryName(switchboard) ?? "/") : null;
            return lab is not null && Directory.Exists(lab.Folder)
                ? new(lab.RequiredFile, stop => File.WriteAllTextAsync(lab.RequestFile, "", stop))
                {
                    PowerOffAsync = stop => File.WriteAllTextAsync(lab.RequestFile, LabReboot.PowerOff, stop),
                }
                : null;
        }

        // A process in another PID namespace may still see the host's /run/systemd and inherit a service's cgroup.
        var isChildOfSystemd = initName.Trim() == "systemd" && ownStatus.Split('\n').Contains("PPid:\t1");
        return isInService && isChildOfSystemd
            ? new("/run/reboot-required", stop => SystemTool.RunAsync("systemctl", ["reboot"], stop))
            {
                PowerOffAsync = stop => SystemTool.RunAsync("systemctl", ["poweroff"], stop),

                // A container has its host's kernel, whatever it installs.
                FindNewerKernel = () =>
                    KernelTunables.OwnsKernel
                        ? InstalledKernels.FindNewer("/boot", KernelFile.Text("/proc/sys/kernel/osrelease").Trim())
                        : null,
            }
            : null;
    }
}
