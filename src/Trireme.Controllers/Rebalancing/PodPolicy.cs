using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;

namespace Trireme.Controllers.Rebalancing;

/// <summary>What a replica's budgets and neighbours say about moving it now.</summary>
internal static class PodPolicy
{
    /// <summary>Whether the budgets that select a pod will allow its eviction once an extra pod is ready.</summary>
    public static bool BudgetsAllow(IReadOnlyList<PodDisruptionBudget> budgets) =>
        SurgePolicy.BudgetsCanAllow(budgets)
        && budgets.All(budget => budget.Status is { } status && status.CurrentHealthy >= status.DesiredHealthy);

    /// <summary>Whether the affinity of <paramref name="neighbor"/> may be asking for this pod.</summary>
    public static bool IsWantedBy(Pod pod, Pod neighbor) =>
        PodAffinities.Attracting(neighbor).Any(term => PodAffinities.Selects(term, neighbor, pod));
}
