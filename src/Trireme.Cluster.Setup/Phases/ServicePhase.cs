using Trireme.Cluster.Engines;
using Trireme.Cluster.Supervision.HostSystem;

namespace Trireme.Cluster.Phases;

/// <summary>Lets the machine come back by itself after a reboot.</summary>
internal static class ServicePhase
{
    public static Phase Create() => new(
        "service",
        "the supervisor starts at boot",
        context => [WhyNot(context) ?? $"install {new SystemService(context.Directory).Name} and enable it"],
        async (context, cancellationToken) =>
        {
            if (WhyNot(context) is { } reason)
            {
                context.Say($"[service] {reason}");
                return;
            }

            await new SystemService(context.Directory).InstallAsync(Programs.This(), cancellationToken);
        });

    private static string? WhyNot(PhaseContext context) =>
        !context.MayInstallService ? "skip the systemd service: --no-service is set"
        : !SystemService.IsPossible ? "skip the systemd service: systemd is not running. Configure your init system to run 'trireme supervisor' at boot"
        : null;
}
