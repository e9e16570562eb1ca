using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Admission;

/// <summary>Which pods or claims a quota with scopes is about; about other kinds it is not at all.</summary>
internal static class QuotaScopes
{
    private const string PriorityClass = "PriorityClass";
    private const string AttributesClass = "VolumeAttributesClass";

    /// <summary>Whether a quota is about everything in its namespace.</summary>
    public static bool AreNone(ApiDocument quota) => !Scopes(quota).Any() && !Expressions(quota).Any();

    /// <summary>Whether a quota limits an object of these traits.</summary>
    public static bool Match(ApiDocument quota, ResourceDefinition definition, ScopeTraits traits) =>
        Scopes(quota).All(s => Applies(s, definition) && Holds(s, traits))
        && Expressions(quota).All(e => Applies(e.GetString("scopeName"), definition) && Holds(e, traits));

    private static bool Applies(string? scope, ResourceDefinition definition) =>
        definition.Group.Length == 0 && definition.Plural == (scope == AttributesClass ? "persistentvolumeclaims" : "pods");

    private static IEnumerable<string> Scopes(ApiDocument quota) => quota.Spec?.GetArray("scopes")?.Strings ?? [];

    private static IEnumerable<ApiObject> Expressions(ApiDocument quota) => quota.Spec?.GetObject("scopeSelector")?.GetArray("matchExpressions")?.Objects ?? [];

    private static bool Holds(ApiObject expression, ScopeTraits traits)
    {
        var scope = expression.GetString("scopeName") ?? "";
        if (scope is not (PriorityClass or AttributesClass))
        {
            return Holds(scope, traits);
        }

        var values = expression.GetArray("values")?.Strings ?? [];
        return expression.GetString("operator") switch
        {
            "In" => traits.Classes.Intersect(values).Any(),
            "NotIn" => traits.Classes.Length == 0 || traits.Classes.Except(values).Any(),
            "Exists" => traits.Classes.Length > 0,
            "DoesNotExist" => traits.Classes.Length == 0,
            _ => false,
        };
    }

    private static bool Holds(string scope, ScopeTraits traits) => scope switch
    {
        "Terminating" => traits.IsTerminating,
        "NotTerminating" => !traits.IsTerminating,
        "BestEffort" => traits.IsBestEffort,
        "NotBestEffort" => !traits.IsBestEffort,
        PriorityClass or AttributesClass => traits.Classes.Length > 0,
        "CrossNamespacePodAffinity" => traits.HasCrossNamespaceAffinity,
        _ => false,
    };
}

/// <summary>What scopes ask of a pod or a claim.</summary>
/// <param name="IsTerminating">Whether it has a deadline.</param>
/// <param name="IsBestEffort">Whether its quality of service is that.</param>
/// <param name="Classes">A pod's priority class, or the attributes classes that a claim has or is changing to.</param>
/// <param name="HasCrossNamespaceAffinity">Whether an affinity of its looks at pods of other namespaces.</param>
internal readonly record struct ScopeTraits(bool IsTerminating, bool IsBestEffort, string[] Classes, bool HasCrossNamespaceAffinity)
{
    public static ScopeTraits Of(ApiDocument obj) => obj.Kind == "PersistentVolumeClaim" ? OfClaim(obj.Spec, obj.Status) : OfPod(obj.Spec);

    private static ScopeTraits OfClaim(ApiObject? spec, ApiObject? status) => new()
    {
        Classes = Names(
            spec?.GetString("volumeAttributesClassName"),
            status?.GetString("currentVolumeAttributesClassName"),
            status?.GetObject("modifyVolumeStatus")?.GetString("targetVolumeAttributesClassName")),
    };

    private static string[] Names(params string?[] names) => [.. names.OfType<string>().Where(name => name.Length > 0)];

    private static ScopeTraits OfPod(ApiObject? spec) => new(
        spec?.GetInt64("activeDeadlineSeconds") is >= 0,
        PodResources.QosClass(ResourceFields.OfPod(spec)) == PodQOSClass.BestEffort,
        Names(spec?.GetString("priorityClassName")),
        Terms(spec?.GetObject("affinity")?.GetObject("podAffinity")).Concat(Terms(spec?.GetObject("affinity")?.GetObject("podAntiAffinity")))
            .Any(t => t.GetArray("namespaces") is { Count: > 0 } || t["namespaceSelector"] is not null));

    private static IEnumerable<ApiObject> Terms(ApiObject? affinity) =>
        (affinity?.GetArray("requiredDuringSchedulingIgnoredDuringExecution")?.Objects ?? []).Concat(
            affinity?.GetArray("preferredDuringSchedulingIgnoredDuringExecution")?.Objects.Select(p => p.GetObject("podAffinityTerm")).OfType<ApiObject>() ?? []);
}
