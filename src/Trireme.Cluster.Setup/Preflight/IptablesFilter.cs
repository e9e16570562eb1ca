using System.Text.RegularExpressions;
using Trireme.Primitives;

namespace Trireme.Cluster.Preflight;

/// <summary>Follows a new connection through the filter table that <c>iptables-save</c> printed.</summary>
/// <remarks>A rule with a condition that cannot be judged here, such as a mark or a rate, is skipped.</remarks>
internal sealed partial class IptablesFilter
{
    private const int MaxDepth = 16;

    private readonly Dictionary<string, string> _policies = new(StringComparer.Ordinal);
    private readonly ILookup<string, string[]> _rules;
    private readonly InterfaceAddress _link;

    public IptablesFilter(string saved, InterfaceAddress link)
    {
        _link = link;
        var lines = saved
            .Split('\n')
            .SkipWhile(line => line != "*filter")
            .TakeWhile(line => line != "COMMIT")
            .Select(line => Quoted().Replace(line, "text").Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .ToList();
        _rules = lines.Where(words => words is ["-A", _, ..]).ToLookup(words => words[1], words => words[2..]);
        foreach (var words in lines.Where(words => words is [[':', ..], _, ..]))
        {
            _policies[words[0][1..]] = words[1];
        }
    }

    public bool HasChain(string name) => _policies.ContainsKey(name);

    public bool Accepts(Flow flow)
    {
        var chain = flow.IsForwarded ? "FORWARD" : "INPUT";
        return Verdict(chain, flow, 0) ?? (_policies.GetValueOrDefault(chain) != "DROP");
    }

    private bool? Verdict(string chain, Flow flow, int depth)
    {
        foreach (var rule in _rules[chain])
        {
            var jump = Array.FindIndex(rule, word => word is "-j" or "-g");
            if (jump < 0 || jump == rule.Length - 1 || !Matches(rule[..jump], rule[jump + 1], flow))
            {
                continue;
            }

            var verdict = rule[jump + 1] switch
            {
                "ACCEPT" => true,
                "DROP" or "REJECT" => false,
                var target => depth < MaxDepth ? Verdict(target, flow, depth + 1) : null,
            };
            if (verdict is not null || rule[jump] == "-g" || rule[jump + 1] == "RETURN")
            {
                return verdict;
            }
        }

        return null;
    }

    private bool Matches(string[] conditions, string target, Flow flow)
    {
        // Whoever opens a port to chosen sources knows the other machines, which this one does not yet.
        var opensPort = target == "ACCEPT" && conditions.Any(word => word is "--dport" or "--dports");
        for (var i = 0; i < conditions.Length; i += 2)
        {
            var isNegated = conditions[i] == "!";
            i += isNegated ? 1 : 0;
            if (i + 1 >= conditions.Length || Holds(conditions[i], conditions[i + 1], flow, opensPort) != !isNegated)
            {
                return false;
            }
        }

        return true;
    }

    private bool? Holds(string option, string value, Flow flow, bool opensPort)
    {
        // The machine's own address stands in for its neighbours'.
        var own = Flow.Only(_link.Address);
        var isFromPods = flow is { Source: not null, Protocol: null };
        return option switch
        {
            "-m" or "--comment" => true,
            "-p" => (value == "vrrp" ? Flow.Vrrp : value) == flow.Protocol,
            "-s" => opensPort || Flow.Includes(value, flow.Source ?? own),
            "-d" => Flow.Includes(value, flow.Destination ?? own),
            "-i" => IsDevice(value, isFromPods),
            "-o" => IsDevice(value, isPodSide: flow.Destination is not null),
            "--dport" or "--dports" => flow.Ports is { } ports && value.Split(',').Any(ports.IsWithin),
            "--sport" or "--sports" => value == $"{flow.SourcePort}",
            "--ctstate" or "--state" => value.Split(',').Contains("NEW"),
            "--dst-type" => value == "LOCAL" && !flow.IsForwarded,
            _ => null,
        };
    }

    private bool IsDevice(string pattern, bool isPodSide)
    {
        var device = isPodSide ? "cni0" : _link.Device;
        return pattern.EndsWith('+') ? device.StartsWith(pattern[..^1], StringComparison.Ordinal) : pattern == device;
    }

    [GeneratedRegex(@"""(\\.|[^""\\])*""")]
    private static partial Regex Quoted();
}
