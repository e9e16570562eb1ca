using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;

namespace Trireme.Scheduler.Framework;

/// <summary>A topology spread constraint, parsed.</summary>
/// <param name="MaxSkew">By how much the fullest domain may exceed the emptiest.</param>
/// <param name="TopologyKey">The node label whose values are the domains.</param>
/// <param name="Required">Whether a violation forbids a node (DoNotSchedule) or makes it less attractive.</param>
/// <param name="Selector">The pods that are counted, of the pod's own namespace.</param>
/// <param name="MinDomains">While there are fewer domains, the emptiest counts as empty.</param>
/// <param name="HonorAffinity">Whether nodes that the pod's node affinity excludes are left out of the count.</param>
/// <param name="HonorTaints">Whether nodes whose taints the pod does not tolerate are left out of the count.</param>
internal sealed record SpreadConstraint(
    int MaxSkew,
    string TopologyKey,
    bool Required,
    LabelRequirements Selector,
    int MinDomains,
    bool HonorAffinity,
    bool HonorTaints)
{
    public static SpreadConstraint Of(TopologySpreadConstraint constraint, Pod pod) => new(
        constraint.MaxSkew,
        constraint.TopologyKey ?? "",
        constraint.WhenUnsatisfiable != UnsatisfiableConstraintAction.ScheduleAnyway,
        LabelRequirements.Of(constraint.LabelSelector).AndOwn(constraint.MatchLabelKeys, LabelOperator.In, pod),
        constraint.MinDomains ?? 1,
        constraint.NodeAffinityPolicy != NodeInclusionPolicy.Ignore,
        constraint.NodeTaintsPolicy == NodeInclusionPolicy.Honor);
}
