using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Rbac.V1;
using Trireme.Api.Selectors;

namespace Trireme.ApiServer.Authz;

/// <summary>Rules of a ClusterRole that is the union of others, chosen by label.</summary>
public static class RoleAggregation
{
    /// <summary>The union, over roles in name order; roles that aggregate themselves are followed, each once.</summary>
    public static IReadOnlyList<PolicyRule> RulesOf(ClusterRole role, IEnumerable<ClusterRole> roles)
    {
        var all = roles.OrderBy(r => r.Metadata.Name, StringComparer.Ordinal).ToList();
        var rules = new List<PolicyRule>();
        Collect(role, all, [], rules);
        return [.. rules.DistinctBy(rule => Encoding.UTF8.GetString(ModelJson.ToUtf8(rule)), StringComparer.Ordinal)];
    }

    private static void Collect(ClusterRole role, List<ClusterRole> all, HashSet<string> seen, List<PolicyRule> rules)
    {
        if (!seen.Add(role.Metadata.Name ?? ""))
        {
            return;
        }

        if (role.AggregationRule?.ClusterRoleSelectors is not { } selectors)
        {
            rules.AddRange(role.Rules ?? []);
            return;
        }

        foreach (var other in all)
        {
            if (selectors.Exists(s => LabelRequirements.Of(s).Matches(other.Metadata.Labels)))
            {
                Collect(other, all, seen, rules);
            }
        }
    }
}
