using System.Runtime.CompilerServices;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Selectors;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Policies;

/// <summary>Turns policies into the plan of one node. Pure.</summary>
/// <remarks>
/// A connection is judged where it leaves a pod and where it reaches one, after Services were translated; each direction has base chains of its own, so that what one
/// accepts the other still sees. In a direction, in order: known connections pass; an address on the bridge that is no known pod's is closed; the chain of the admin tier;
/// for an isolated pod the chain of its namespace, which ends with a drop; the chain of the baseline. Rules name sets only, so that pods come and go as elements.
/// </remarks>
internal sealed class PolicyPlanner
{
    /// <summary>Rules of one namespace that a node takes. Each may need eight sets, and the time that the kernel takes for sets grows with the square of their number.</summary>
    public const int MaxRules = 200;

    /// <summary>Ports and ranges of ports that they may name together.</summary>
    public const int MaxPorts = 1000;

    /// <summary>Addresses and ranges that they may mean together.</summary>
    public const int MaxEntries = 50_000;

    /// <summary>Texts that may be compared to find their peers, and as many to find the pods that its policies are about.</summary>
    public const long MaxComparisons = 5_000_000;

    /// <summary>Ends the names of the chains for addresses on the bridge that are no known pod's. Only probes pass them.</summary>
    public const string ProbeChainSuffix = "-probes";

    private const string Bridge = $"\"{CniConfig.Bridge}\"";

    private static readonly (string Suffix, string Header, string Type)[] s_families = [("4", "ip", "ipv4_addr"), ("6", "ip6", "ipv6_addr")];
    private static readonly Direction s_ingress = new("ingress", "daddr", "saddr", false);
    private static readonly Direction s_egress = new("egress", "saddr", "daddr", true);
    private static readonly Peers s_allPods = new([PodSelection.All], AddressSet.None, []);

    // Objects of informers never change, and most plans follow a change of pods.
    private static readonly ConditionalWeakTable<IKubernetesObject, Policy> s_read = [];

    private readonly PolicyWorld _world;
    private readonly PolicyPlan _plan = new([], [], [], []);
    private readonly List<Refusal> _refusals = [];
    private readonly Dictionary<string, List<Member>> _selected = new(StringComparer.Ordinal);
    private string? _podAddresses;

    private PolicyPlanner(PolicyWorld world) => _world = world;

    /// <summary>The plan, and what policies ask for in vain.</summary>
    public static (PolicyPlan Plan, IReadOnlyList<Refusal> Refusals) Plan(PolicyWorld world, IReadOnlyCollection<NetworkPolicy> policies, IReadOnlyCollection<AdminPolicyObject> ofAdmins)
    {
        var planner = new PolicyPlanner(world);
        var admin = ofAdmins.Select(p => s_read.GetValue(p, _ => AdminPolicies.Read(p)))
            .OrderBy(p => p.Priority).ThenBy(p => p.Source.Metadata.Name, StringComparer.Ordinal).ThenBy(p => p.Source.Kind, StringComparer.Ordinal).ToList();
        planner._refusals.AddRange(admin.SelectMany(p => p.Complaints.Select(c => new Refusal(p.Source, "NotEnforced", c))));
        planner.AddFrame(
            admin.Exists(p => p.Ingress is not null) || policies.Any(NetworkPolicies.IsAboutIngress),
            admin.Exists(p => p.Egress is not null) || policies.Any(NetworkPolicies.IsAboutEgress));
        admin.ForEach(planner.AddOfAdmin);
        foreach (var ofNamespace in policies.Where(p => world.HasLocalPodsIn(p.Metadata.Namespace)).GroupBy(p => p.Metadata.Namespace!))
        {
            var ordered = ofNamespace.OrderBy(p => p.Metadata.CreationTimestamp).ThenBy(p => p.Metadata.Name, StringComparer.Ordinal);
            planner.AddNamespace(ofNamespace.Key, ordered.Select(p => s_read.GetValue(p, _ => NetworkPolicies.Read(p))));
        }

        return (planner._plan, planner._refusals);
    }

    private static IEnumerable<string> ForFamilies(Func<string, string, string> line) => s_families.Select(f => line(f.Header, f.Suffix));

    private static IEnumerable<(Direction Direction, IReadOnlyList<PolicyRule> Rules)> DirectionsOf(Policy policy) =>
        new[] { (Direction: s_ingress, Rules: policy.Ingress), (Direction: s_egress, Rules: policy.Egress) }.Where(d => d.Rules is not null).Select(d => (d.Direction, d.Rules!));

    private void AddFrame(bool ingress, bool egress)
    {
        foreach (var member in _world.Local)
        {
            _plan.Pods[member.Pod.Identity] = new PlannedPod([.. member.Addresses.Select(a => a.ToString())], []);
        }

        AddSet("set", "local", "@", _world.Local.Select(m => (m, "@")));
        AddSet("set", "self", "@ . @", _world.Local.Select(m => (m, "@ . @")));

        // No pod sends in the name of anybody beyond the bridge. For those on it there is SourceGuard.
        _plan.Chains["sources"] =
        [
            "type filter hook prerouting priority -310", $"iifname != {Bridge} accept", "ip6 saddr { ::/128, fe80::/10 } accept", "fib saddr . iif oif missing drop",
        ];

        // What the node itself sends passes no chain: its kubelet reaches its pods.
        if (egress)
        {
            _plan.Chains["forward-egress"] = ["type filter hook forward priority 10", $"iifname {Bridge} goto egress"];
            _plan.Chains["input-egress"] = ["type filter hook input priority 10", $"iifname {Bridge} goto egress"];

            // The address of the node's DNS server counts as a replica's, and leads to all that listens on the node.
            AddDirection(s_egress, PolicyWorld.LocalDns.Select(a => $"{(a.IsV6 ? "ip6" : "ip")} daddr {a} meta l4proto . th dport != {{ udp . 53, tcp . 53 }} drop"));
        }

        if (ingress)
        {
            _plan.Chains["forward-ingress"] = ["type filter hook forward priority 11", $"oifname {Bridge} goto ingress"];
            AddDirection(s_ingress, []);
        }
    }

    private void AddDirection(Direction direction, IEnumerable<string> first)
    {
        AddSet("map", $"isolated-{direction.Name}", "@ : verdict", []);
        _plan.Chains[direction.ChainOf(Tier.Admin)] = [];
        _plan.Chains[direction.ChainOf(Tier.Baseline)] = [];
        _plan.Chains[direction.Name + ProbeChainSuffix] =
        [
            .. _world.ProbeAddresses.Select(a => $"{a.AddressFamily.ForNft()} {direction.Own} {a.ForNft()} udp dport {Ports.PeerProbes} accept"), "drop",
        ];
        _plan.Chains[direction.Name] =
        [
            "ct state established,related accept",
            "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 hoplimit 255 accept",
            .. first,
            .. ForFamilies((ip, f) => $"{ip} {direction.Own} != @local{f} goto {direction.Name}{ProbeChainSuffix}"),
            .. ForFamilies((ip, f) => $"iifname {Bridge} {ip} saddr . {ip} daddr @self{f} accept"),
            $"jump {direction.ChainOf(Tier.Admin)}",
            .. ForFamilies((ip, f) => $"{ip} {direction.Own} vmap @isolated-{direction.Name}{f}"),
            $"jump {direction.ChainOf(Tier.Baseline)}",
        ];
    }

    private void AddOfAdmin(Policy policy)
    {
        var subjects = _world.Select(policy.Subject, onlyLocal: true).ToList();
        foreach (var (direction, rules) in subjects.Count == 0 ? [] : DirectionsOf(policy))
        {
            foreach (var rule in rules)
            {
                AddRule(_plan.Chains[direction.ChainOf(policy.Tier)], direction, policy.Subject, subjects, rule, null);
            }
        }
    }

    private void AddNamespace(string name, IEnumerable<Policy> policies)
    {
        var budget = new Budget();
        var all = _world.Select(new PodSelection(name, LabelRequirements.Everything, LabelRequirements.Everything), onlyLocal: true).ToList();
        var chains = new Dictionary<Direction, (List<string> Lines, HashSet<Member> Isolated)>();
        foreach (var policy in policies)
        {
            // A policy whose pods are too dear to find may be about any.
            var whole = budget.TakeSubject(policy.Subject.Weight * all.Count);
            var subjects = whole ? [.. _world.Select(policy.Subject, onlyLocal: true)] : all;
            foreach (var (direction, rules) in subjects.Count == 0 ? [] : DirectionsOf(policy))
            {
                chains.TryAdd(direction, ([], []));
                chains[direction].Isolated.UnionWith(subjects);
                whole = whole && rules.All(rule => AddRule(chains[direction].Lines, direction, policy.Subject, subjects, rule, budget));
            }

            if (!whole)
            {
                _refusals.Add(new Refusal(policy.Source, "TooManyRules", "The policy isolates pods, but some traffic that it allows is blocked: each node limits a namespace to "
                    + $"{MaxRules} rules with {MaxPorts} ports and {MaxEntries} addresses, and {MaxComparisons} label comparisons; older policies take precedence"));
            }
        }

        foreach (var (direction, (lines, isolated)) in chains)
        {
            var chain = $"{direction.Name}-{Digest.Of([name])}";
            _plan.Chains[chain] = [.. lines, "drop"];
            AddEntries($"isolated-{direction.Name}", isolated.Select(m => (m, $"@ : jump {chain}")));
        }
    }

    /// <summary>False when the budget does not reach; then nothing was added.</summary>
    private bool AddRule(List<string> chain, Direction direction, PodSelection subject, List<Member> subjects, PolicyRule rule, Budget? budget)
    {
        // A name means the port of the pod that is reached; behind a network that may be any pod.
        var names = rule.Ports?.Names ?? new HashSet<PortName>();
        var reached = names.Count == 0 || !direction.IsEgress ? null : rule.Peers is { Networks.Ranges.Count: 0 } selected ? selected : s_allPods;
        Peers[] wanted = [.. new[] { rule.Peers, reached }.OfType<Peers>()];
        if (budget?.TakeRule((rule.Ports?.NumberMatches.Count ?? 0) + names.Count, wanted, _world) == false)
        {
            return false;
        }

        var pods = rule.Peers is null ? [] : Select(rule.Peers);
        var networks = rule.Peers is null ? AddressSet.None : _world.NetworksOf(rule.Peers, rule.Verdict, direction.IsEgress);
        var withNames = names.Count == 0 ? [] : reached is null ? subjects : Select(reached);
        var named = withNames
            .SelectMany(m => m.Pod.Ports.Where(p => names.Contains(new(p.Protocol, p.Name)) || names.Contains(new(null, p.Name))).Select(p => (m, $"@ . {p.Protocol} . {p.Number}"))).ToList();
        var ofPods = rule.Peers is { Pods.Count: > 0 } ? "peers-" + rule.Peers.PodsKey : null;
        var ofNames = names.Count == 0 ? null : "ports-" + Digest.Of([$"{rule.Ports!.NamesKey} {reached?.PodsKey ?? "local " + subject.Key}"]);
        if (budget?.TakeEntries(withNames.Sum(m => 1L + m.Pod.Ports.Length), networks.Ranges.Count, (ofPods, pods.Count), (ofNames, named.Count)) == false)
        {
            return false;
        }

        var own = AddSet("set", "subjects-" + subject.Key, "@", subjects.Select(m => (m, "@")));
        List<string> peers = [];
        if (ofPods is not null)
        {
            peers.Add(AddSet("set", ofPods, "@", pods.Select(m => (m, "@"))));
        }

        if (networks.Ranges.Count > 0)
        {
            peers.Add(AddNetworks(networks));
        }

        if (ofNames is not null)
        {
            AddSet("set", ofNames, "@ . inet_proto . inet_service", named);
        }

        var verdict = rule.Verdict switch { Verdict.Allow => "accept", Verdict.Deny => "drop", _ => "return" };
        foreach (var (f, ip, _) in s_families)
        {
            string[] ports = rule.Ports is null ? [""] : [.. rule.Ports.NumberMatches, .. ofNames is null ? (string[])[] : [$"{ip} daddr . meta l4proto . th dport @{ofNames}{f}"]];
            var others = rule.Peers is null ? [""] : peers.ConvertAll(set => $"{ip} {direction.Other} @{set}{f}");
            chain.AddRange(others.SelectMany(other => ports.Select(port => $"{ip} {direction.Own} @{own}{f} {other} {port} {verdict}")));
            if (rule.Verdict != Verdict.Allow && ofPods is not null)
            {
                // A pod of which this node has not heard yet may be one that is meant.
                var known = AddSet("set", "peers-" + s_allPods.PodsKey, "@", Select(s_allPods).Select(m => (m, "@")));
                var stranger = $"{ip} {direction.Other} @{_podAddresses ??= AddNetworks(_world.PodAddresses)}{f} {ip} {direction.Other} != @{known}{f}";
                chain.AddRange((reached is null ? ports : [""]).Select(port => $"{ip} {direction.Own} @{own}{f} {stranger} {port} drop"));
            }
        }

        return true;
    }

    private List<Member> Select(Peers peers) =>
        _selected.TryGetValue(peers.PodsKey, out var members) ? members : _selected[peers.PodsKey] = [.. peers.Pods.SelectMany(p => _world.Select(p, onlyLocal: false)).Distinct()];

    /// <summary>One for each family, unless they are there; in type and elements <c>@</c> stands for the address.</summary>
    private string AddSet(string kind, string name, string type, IEnumerable<(Member Member, string Element)> entries)
    {
        if (!_plan.Sets.ContainsKey(name + "4"))
        {
            foreach (var family in s_families)
            {
                _plan.Sets[name + family.Suffix] = $"{kind} {name}{family.Suffix} {{ type {type.Replace("@", family.Type, StringComparison.Ordinal)}; }}";
                _plan.Elements[name + family.Suffix] = [];
            }

            AddEntries(name, entries);
        }

        return name;
    }

    private void AddEntries(string name, IEnumerable<(Member Member, string Element)> entries)
    {
        foreach (var (member, element) in entries)
        {
            var entry = new SetEntry(name, element);
            if (member.IsLocal)
            {
                _plan.Pods[member.Pod.Identity].Entries.Add(entry);
                continue;
            }

            foreach (var (set, text) in member.Addresses.Select(entry.For))
            {
                _plan.Elements[set].Add(text);
            }
        }
    }

    /// <summary>Named by what is in them, so that they are replaced and never changed: not every kernel takes a range in the transaction that removes one which it overlaps.</summary>
    private string AddNetworks(AddressSet networks)
    {
        var name = "networks-" + Digest.Of(networks.Ranges.Select(r => r.ToString()));
        foreach (var (suffix, _, type) in s_families)
        {
            _plan.Sets[name + suffix] = $"set {name}{suffix} {{ type {type}; flags interval; }}";
            _plan.Elements[name + suffix] = [.. networks.Ranges.Where(r => r.IsV6 == (suffix == "6")).Select(r => r.ToString())];
        }

        return name;
    }

    /// <param name="Name">In the names of chains.</param>
    /// <param name="Own">The field of a packet that has the address of the policy's pod.</param>
    /// <param name="Other">The one that has the peer's.</param>
    /// <param name="IsEgress">Whether the peer is the one that is reached.</param>
    private sealed record Direction(string Name, string Own, string Other, bool IsEgress)
    {
        public string ChainOf(Tier tier) => tier == Tier.Admin ? $"{Name}-admin" : $"{Name}-baseline";
    }

    /// <summary>What a namespace may still ask of this node. What its rules share counts once; when anything is used up, no further rule is taken.</summary>
    private sealed class Budget
    {
        private readonly HashSet<string> _paid = new(StringComparer.Ordinal);
        private long _rules = MaxRules;
        private long _ports = MaxPorts;
        private long _entries = MaxEntries;
        private long _comparisons = MaxComparisons;
        private long _ofSubjects = MaxComparisons;

        private bool Reaches => _rules >= 0 && _ports >= 0 && _entries >= 0 && _comparisons >= 0;

        public bool TakeSubject(long comparisons) => (_ofSubjects -= comparisons) >= 0;

        public bool TakeRule(int ports, Peers[] peers, PolicyWorld world)
        {
            _rules--;
            _ports -= ports;
            _comparisons -= Reaches ? peers.Where(p => _paid.Add(p.PodsKey)).SelectMany(p => p.Pods).Sum(world.CostOf) : 0;
            return Reaches;
        }

        public bool TakeEntries(long comparisons, int own, params (string? Set, int Count)[] shared)
        {
            _comparisons -= comparisons;
            _entries -= own + shared.Where(s => s.Set is not null && _paid.Add(s.Set)).Sum(s => (long)s.Count);
            return Reaches;
        }
    }
}
