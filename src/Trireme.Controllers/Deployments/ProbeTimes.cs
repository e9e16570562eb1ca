using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Deployments;

/// <summary>What the probes of a template say about its pods. Cached pods lack them.</summary>
internal static class ProbeTimes
{
    /// <summary>How long they allow a container to start.</summary>
    public static TimeSpan Startup(PodSpec? template) =>
        TimeSpan.FromSeconds(
            Math.Min((template?.Containers ?? []).Select(StartupSeconds).DefaultIfEmpty().Max(), 3600)
        );

    /// <summary>Until each container has had two readiness probes.</summary>
    public static TimeSpan FirstReadiness(PodSpec? template) =>
        TimeSpan.FromSeconds(
            (template?.Containers ?? []).Max(container =>
                container.ReadinessProbe?.InitialDelaySeconds + (2L * container.ReadinessProbe?.PeriodSeconds)
            ) ?? 0
        );

    /// <summary>Whether a failed probe can stop the container with this name.</summary>
    public static bool CanStop(PodSpec template, string? name) =>
        (template.Containers ?? [])
            .Concat(template.InitContainers ?? [])
            .Any(container =>
                container.Name == name && (container.LivenessProbe ?? container.StartupProbe) is not null
            );

    private static long StartupSeconds(Container container)
    {
        var probe = container.StartupProbe;
        var startup = probe?.InitialDelaySeconds + ((long?)probe?.PeriodSeconds * probe?.FailureThreshold);
        var readiness = container.ReadinessProbe?.InitialDelaySeconds + (long?)container.ReadinessProbe?.PeriodSeconds;
        return (startup ?? 0) + (readiness ?? 0);
    }
}
