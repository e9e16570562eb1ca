using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.LoadBalancing;

/// <summary>MetalLB's conditions for two Services on one address.</summary>
internal static class AddressSharing
{
    public static bool HaveSameKey(Service first, Service second) =>
        BalancerAnnotations.SharingKeyOf(first) is { } key && key == BalancerAnnotations.SharingKeyOf(second);

    /// <summary>Why two Services with the same key cannot share; null if they can.</summary>
    public static string? Obstacle(Service first, Service second)
    {
        if (PortsOf(first).Intersect(PortsOf(second)).FirstOrDefault() is { } port)
        {
            return $"both have port {port}";
        }

        // One node holds the address, and with a Local policy it needs an endpoint of both.
        var (one, other) = (first.Spec!, second.Spec!);
        var areBothCluster = one.ExternalTrafficPolicy != "Local" && other.ExternalTrafficPolicy != "Local";
        var haveSamePods =
            one.ExternalTrafficPolicy == other.ExternalTrafficPolicy
            && first.Metadata.Namespace == second.Metadata.Namespace
            && one.Selector is { Count: > 0 } selector
            && selector.ToHashSet().SetEquals(other.Selector ?? []);
        return areBothCluster || haveSamePods
            ? null
            : "they need the same externalTrafficPolicy, and with Local the same selector";
    }

    private static IEnumerable<string> PortsOf(Service service) =>
        (service.Spec!.Ports ?? []).Select(port => $"{port.Port}/{port.Protocol ?? "TCP"}");
}
