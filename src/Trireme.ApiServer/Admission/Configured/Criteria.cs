using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Selectors;

namespace Trireme.ApiServer.Admission.Configured;

/// <summary>Which requests a webhook, a policy or a binding is about.</summary>
/// <param name="match">What has the selectors and the rules.</param>
/// <param name="allWithoutRules">Of a binding: no rules are no limit.</param>
internal sealed class Criteria(ApiObject match, bool allWithoutRules = false)
{
    private readonly Rule[] _rules = RulesOf(match.GetArray("rules") ?? match.GetArray("resourceRules"));
    private readonly Rule[] _excluded = RulesOf(match.GetArray("excludeResourceRules"));
    private readonly LabelRequirements _namespaces = LabelRequirements.Of(match["namespaceSelector"] ?? new ApiObject());
    private readonly LabelRequirements _objects = LabelRequirements.Of(match["objectSelector"] ?? new ApiObject());
    private readonly bool _isExact = match.GetString("matchPolicy") == "Exact";

    /// <summary>Whether any request about a resource could match. Most cannot, and this makes nothing.</summary>
    public bool Concerns(ResourceDefinition resource)
    {
        foreach (var rule in _rules)
        {
            foreach (var (whole, _) in rule.Resources)
            {
                if (whole == resource.Plural || (whole == "*" && (Has(rule.Groups, resource.Group) || resource.Plural == "events")))
                {
                    return true;
                }
            }
        }

        return false;
    }

    /// <summary>The version of the resource by which a request matches; null when it does not.</summary>
    public async ValueTask<ResourceDefinition?> MatchAsync(Review review)
    {
        var request = review.Request;
        var resource = _rules.Length == 0 && allWithoutRules ? request.Resource : Find(_rules, review);
        if (resource is null || Find(_excluded, review) is not null || !(_objects.MatchesEverything || HasLabels(request.Object) || HasLabels(request.OldObject)))
        {
            return null;
        }

        var isNamespace = request.Resource is { Group: "", Plural: "namespaces" };

        // Labels sent through a subresource must not take a namespace out from under what guards it.
        var itself = request.Subresource.Length == 0 ? request.Object ?? request.OldObject : request.OldObject;
        return _namespaces.MatchesEverything || (request.Namespace is null && !isNamespace)
            || _namespaces.Matches((isNamespace ? itself : await review.NamespaceAsync())?.Metadata.Labels) ? resource : null;
    }

    private bool HasLabels(ApiDocument? obj) => obj?["metadata"] is not null && _objects.Matches(obj.Metadata.Labels);

    private ResourceDefinition? Find(Rule[] rules, Review review)
    {
        var request = review.Request;
        var fitting = Array.FindAll(rules, r => Has(r.Operations, review.Operation) && r.Scope != (request.Resource.Namespaced ? "Cluster" : "Namespaced")
            && (r.Names.Length == 0 || r.Names.Contains(request.Name))
            && r.Resources.Any(p => (p.Whole == "*" || p.Whole == request.Resource.Plural) && (p.Part == "*" || p.Part == request.Subresource)));
        return fitting.Length == 0 ? null : (_isExact ? [] : review.Equivalents).Prepend(request.Resource).FirstOrDefault(d => fitting.Any(r => Has(r.Groups, d.Group) && Has(r.Versions, d.Version)));
    }

    private static bool Has(string[] values, string value) => values.Contains(value) || values.Contains("*");

    private static Rule[] RulesOf(ApiArray? rules) =>
    [
        .. from rule in rules?.Objects ?? []
           let resources = Texts(rule, "resources").Select(r => r.Split('/', 2)).Select(r => (r[0], r.ElementAtOrDefault(1) ?? ""))
           select new Rule(Texts(rule, "operations"), Texts(rule, "apiGroups"), Texts(rule, "apiVersions"), [.. resources], Texts(rule, "resourceNames"), rule.GetString("scope")),
    ];

    private static string[] Texts(ApiObject rule, string field) => [.. rule.GetArray(field)?.Strings ?? []];

    private sealed record Rule(string[] Operations, string[] Groups, string[] Versions, (string Whole, string Part)[] Resources, string[] Names, string? Scope);
}
