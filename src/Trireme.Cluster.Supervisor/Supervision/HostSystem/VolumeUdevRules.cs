using Trireme.Ceph;
using Trireme.Ceph.Mounts;

namespace Trireme.Cluster.Supervision.HostSystem;

/// <summary>Keeps the host from acting on what pods write into their block volumes, such as LVM or RAID headers.</summary>
internal static class VolumeUdevRules
{
    /// <summary>Gone after a reboot, when the supervisor writes it again before any volume is mapped.</summary>
    public const string Path = "/run/udev/rules.d/10-trireme-volumes.rules";

    // The first stops the scan for signatures and labels, on which RAID assembly depends. LVM has its own.
    private const string Ignore =
        """ENV{UDEV_DISABLE_PERSISTENT_STORAGE_RULES_FLAG}="1", ENV{DM_UDEV_DISABLE_OTHER_RULES_FLAG}="1" """;

    public static string Text { get; } =
        $$"""
            # Written by Trireme.
            SUBSYSTEM=="block", KERNEL=="rbd*", ATTRS{pool}=="{{CephNames.VolumePool}}", {{Ignore}}
            SUBSYSTEM=="block", KERNEL=="loop*", ATTRS{loop/sizelimit}=="{{LoopDevice.MarkerSizeLimit}}", {{Ignore}}

            """;
}
