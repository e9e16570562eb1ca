using Trireme.Cluster.Supervision.HostSystem;

namespace Trireme.Cluster.Preflight;

/// <summary>Whether containers get an AppArmor profile under which their processes can signal each other.</summary>
internal static class AppArmorCheck
{
    public static async Task<PreflightFinding?> RunAsync(
        ContainerProfile profile,
        CancellationToken cancellationToken
    ) =>
        (await profile.CheckAsync(cancellationToken)).Warning is { } warning
            ? new("apparmor", false, warning, [])
            : null;
}
