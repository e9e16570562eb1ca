using Trireme.Proxy.Services;

namespace Trireme.Proxy.Nftables;

/// <summary>The rules of all services, turned into text only as far as a script needs them.</summary>
/// <param name="rules">The rules; one that has not changed should be the instance that it was.</param>
/// <param name="render">Makes the table that has some of them.</param>
internal sealed class WantedRules(IReadOnlyList<ServicePortRule> rules, Func<IEnumerable<ServicePortRule>, Ruleset> render)
{
    private readonly IReadOnlyList<ServicePortRule> _rules = rules;
    private readonly Func<IEnumerable<ServicePortRule>, Ruleset> _render = render;

    /// <summary>The whole table. It is not kept: with thousands of services it is large, and seldom needed.</summary>
    public Ruleset Whole() => _render(_rules);

    /// <summary>What <see cref="Ruleset.ToScriptFrom"/> says of the whole tables, found from the rules that differ.</summary>
    public string ToScriptFrom(WantedRules current)
    {
        var come = new HashSet<ServicePortRule>(_rules, ReferenceEqualityComparer.Instance);
        var gone = current._rules.Where(r => !come.Remove(r)).ToList();

        // All that rules have in common is one element for each backend's address: a rule that stays, on both sides, keeps it.
        var addresses = come.Concat(gone).SelectMany(r => r.AllBackends()).Select(b => b.Address).ToHashSet();
        var sharing = new List<ServicePortRule>();
        foreach (var rule in _rules.Where(r => addresses.Count > 0 && !come.Contains(r)))
        {
            var before = addresses.Count;
            addresses.ExceptWith(rule.AllBackends().Select(b => b.Address));
            if (addresses.Count < before)
            {
                sharing.Add(rule);
            }
        }

        var script = _render(_rules.Where(come.Contains).Concat(sharing)).ToScriptFrom(current._render(gone.Concat(sharing)));

        // Some changes make the table anew, which takes all of it.
        return script.Contains("delete table", StringComparison.Ordinal) ? Whole().ToScriptFrom(current.Whole()) : script;
    }
}
