using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Validation;
using Trireme.Component.Reachability;

namespace Trireme.Proxy.Services;

/// <summary>Applies the failure detector's verdicts to the rules of one Service. Pure.</summary>
/// <remarks>
/// Endpoints are removed before topology hints and traffic policies are applied, so a zone that has lost its endpoints
/// uses the other zones'. A port that would be left with none keeps the best that it has.
/// </remarks>
internal static class ReachableEndpoints
{
    public static bool AreAffected(IEnumerable<EndpointSlice> slices, AddressVerdicts verdicts) =>
        !verdicts.IsEmpty
        && slices
            .SelectMany(slice => slice.Endpoints ?? [])
            .Any(endpoint => VerdictOf(endpoint, verdicts) != Verdict.Reachable);

    /// <param name="rules">The rules with all endpoints.</param>
    /// <param name="slices">The Service's slices.</param>
    /// <param name="verdicts">The verdicts.</param>
    /// <param name="build">Builds the same rules, in the same order, from other slices.</param>
    public static IReadOnlyList<ServicePortRule> Prefer(
        IReadOnlyList<ServicePortRule> rules,
        IEnumerable<EndpointSlice> slices,
        AddressVerdicts verdicts,
        Func<IEnumerable<EndpointSlice>, IReadOnlyList<ServicePortRule>> build
    )
    {
        if (!AreAffected(slices, verdicts))
        {
            return rules;
        }

        var answering = Only(endpoint => VerdictOf(endpoint, verdicts) != Verdict.Unreachable);

        // A ready endpoint on a recovering node is better than a terminating one anywhere.
        var stable = Only(endpoint =>
            VerdictOf(endpoint, verdicts) == Verdict.Reachable && endpoint.Conditions?.Ready != false
        );
        return [.. stable.Zip(answering, OrElse).Zip(rules, OrElse)];

        IReadOnlyList<ServicePortRule> Only(Predicate<Endpoint> keep) =>
            build(
                slices.Select(slice => new EndpointSlice
                {
                    Metadata = slice.Metadata,
                    AddressType = slice.AddressType,
                    Ports = slice.Ports,
                    Endpoints = slice.Endpoints?.FindAll(keep),
                })
            );
    }

    private static ServicePortRule OrElse(ServicePortRule preferred, ServicePortRule fallback) =>
        preferred with
        {
            Backends = preferred.Backends.Count > 0 ? preferred.Backends : fallback.Backends,
            ExternalBackends =
                preferred.ExternalBackends.Count > 0 ? preferred.ExternalBackends : fallback.ExternalBackends,
            ClusterWideBackends = preferred.ClusterWideBackends is []
                ? fallback.ClusterWideBackends
                : preferred.ClusterWideBackends,
        };

    // By address, as packets are routed. The API servers' endpoints, for example, name no node.
    private static Verdict VerdictOf(Endpoint endpoint, AddressVerdicts verdicts) =>
        AddressRules.TryParse(endpoint.Addresses?.FirstOrDefault(), out var address)
            ? verdicts.Of(address)
            : Verdict.Reachable;
}
