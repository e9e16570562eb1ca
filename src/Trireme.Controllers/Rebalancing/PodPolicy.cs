using Trireme.Api;
using Trireme.Api.Devices;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Selectors;

namespace Trireme.Controllers.Rebalancing;

/// <summary>Decides whether one replica may leave its node.</summary>
internal static class PodPolicy
{
    private const string SafeToEvict = "cluster-autoscaler.kubernetes.io/safe-to-evict";
    private const string DoNotDisrupt = "karpenter.sh/do-not-disrupt";
    private const string PreferNoEviction = "descheduler.alpha.kubernetes.io/prefer-no-eviction";

    public static bool MayMove(Pod pod, Deployment deployment, ObjectMeta podNamespace)
    {
        var choice = Annotation(pod.Metadata, FailoverAnnotations.Rebalance)
            ?? Annotation(deployment.Metadata, FailoverAnnotations.Rebalance)
            ?? Annotation(podNamespace, FailoverAnnotations.Rebalance);

        // A misspelt value opts out too.
        var optsOut =
            choice is not (null or "true")
            || Annotation(pod.Metadata, SafeToEvict) == "false"
            || Annotation(pod.Metadata, DoNotDisrupt) is not (null or "false")
            || Annotation(pod.Metadata, PreferNoEviction) is not null;
        var mayLoseData = choice == "true" || Annotation(pod.Metadata, SafeToEvict) == "true";
        return !optsOut
            && !IsTiedToNode(pod)
            && !PodFailover.IsFenced(pod.Metadata, podNamespace)
            && (mayLoseData || !TemplatePolicy.HasLocalData(deployment));
    }

    /// <summary>Whether the budgets that select a pod will allow its eviction once an extra pod is ready.</summary>
    public static bool BudgetsAllow(IReadOnlyList<PodDisruptionBudget> budgets) =>
        BudgetsCanAllow(budgets)
        && budgets.All(budget => budget.Status is { } status && status.CurrentHealthy >= status.DesiredHealthy);

    /// <summary>Whether they could, if all other pods were ready. The Eviction API refuses a pod with several.</summary>
    public static bool BudgetsCanAllow(IReadOnlyList<PodDisruptionBudget> budgets) =>
        budgets is [] || (budgets is [{ Spec: { } spec }] && !ForbidsEvictions(spec));

    /// <summary>Whether the affinity of <paramref name="neighbor"/> may be asking for this pod.</summary>
    public static bool IsWantedBy(Pod pod, Pod neighbor) =>
        AffinityTerms(neighbor)
            .Any(term =>
            {
                var namespaces = term.Namespaces is { Count: > 0 } named ? named : [neighbor.Metadata.Namespace!];
                var isInScope = term.NamespaceSelector is not null || namespaces.Contains(pod.Metadata.Namespace!);
                return isInScope && LabelRequirements.Of(term.LabelSelector).Matches(pod.Metadata.Labels);
            });

    // The extra pod would satisfy these budgets, but their authors mean "never evict".
    private static bool ForbidsEvictions(PodDisruptionBudgetSpec spec) =>
        spec.MaxUnavailable?.Scaled(100, roundUp: true) == 0
        || (spec.MinAvailable is { IsString: true } share && share.Scaled(100, roundUp: true) >= 100);

    // Read from the pod, since a webhook may have added to the template.
    private static bool IsTiedToNode(Pod pod)
    {
        var spec = pod.Spec!;
        var usesNodeAddress = spec.HostNetwork == true || HostPort.Of(pod).Length > 0;
        var hasClaims =
            pod.UsesResourceClaims()
            || spec.Volumes?.Exists(volume => volume.PersistentVolumeClaim is not null || volume.Ephemeral is not null)
                == true;
        var hasOtherScheduler = spec.SchedulerName is not (null or "default-scheduler");
        return usesNodeAddress || hasClaims || hasOtherScheduler || AffinityTerms(pod).Any();
    }

    private static IEnumerable<PodAffinityTerm> AffinityTerms(Pod pod)
    {
        if (pod.Spec?.Affinity?.PodAffinity is not { } affinity)
        {
            return [];
        }

        return (affinity.PreferredDuringSchedulingIgnoredDuringExecution ?? [])
            .Select(term => term.PodAffinityTerm)
            .OfType<PodAffinityTerm>()
            .Concat(affinity.RequiredDuringSchedulingIgnoredDuringExecution ?? []);
    }

    private static string? Annotation(ObjectMeta metadata, string key) => metadata.Annotations?.GetValueOrDefault(key);
}
