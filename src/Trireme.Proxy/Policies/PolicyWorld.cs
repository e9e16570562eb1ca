using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Selectors;
using Trireme.Api.Validation;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Policies;

/// <summary>A pod with the addresses that count as its own.</summary>
/// <param name="Pod">The pod.</param>
/// <param name="Addresses">As the API says.</param>
/// <param name="IsLocal">Whether it is on this node.</param>
internal sealed record Member(PolicyPod Pod, IReadOnlyList<Address> Addresses, bool IsLocal);

/// <summary>Whom policies can mean, and at which addresses. Pure.</summary>
internal sealed class PolicyWorld
{
    private const string DnsNamespace = "kube-system";

    private static readonly Dictionary<string, string> s_dnsLabels = new(StringComparer.Ordinal) { ["k8s-app"] = "kube-dns" };

    private readonly Dictionary<string, Space> _spaces = new(StringComparer.Ordinal);
    private readonly List<(Node Node, Address[] Addresses, Address[] InPodRange)> _nodes = [];
    private readonly List<Address> _replicas;
    private readonly int _members;

    /// <param name="options">Name of this node, and the range of all pods.</param>
    /// <param name="pods">Pods; one whose namespace is not known yet is not known either.</param>
    /// <param name="namespaces">Namespaces.</param>
    /// <param name="nodes">Nodes.</param>
    public PolicyWorld(ProxyOptions options, IEnumerable<PolicyPod> pods, IEnumerable<Namespace> namespaces, IReadOnlyCollection<Node> nodes)
    {
        var podRanges = PodRanges.Of(nodes, options.NodeName, options.ClusterCidr);
        ProbeAddresses = [.. podRanges.Own?.All.Select(CniConfig.ProbeAddress) ?? []];
        var refused = podRanges.Refusals.Select(r => r.About).ToHashSet();
        var ranges = new Dictionary<string, AddressRange[]>(StringComparer.Ordinal);
        foreach (var node in nodes)
        {
            var own = ranges[node.Metadata.Name!] = refused.Contains(node) ? [] : RangesOf(node);
            var addresses = (node.Status?.Addresses ?? []).Select(a => AddressRules.TryParse(a.Address, out var address) ? Address.Of(address) : (Address?)null);

            // No pod gets the first two addresses of a range: the node has them, on its bridge and on an overlay.
            _nodes.Add((node, [.. addresses.OfType<Address>()], [.. own.Where(r => r.First < r.Last).SelectMany(r => new Address[] { new(r.IsV6, r.First), new(r.IsV6, r.First + 1) })]));
        }

        PodAddresses = new AddressSet(ranges.Values.SelectMany(r => r)).Without(AddressSet.None.With(_nodes.SelectMany(n => n.InPodRange)));
        foreach (var @namespace in namespaces)
        {
            _spaces[@namespace.Metadata.Name!] = new Space(@namespace.Metadata.Labels, [], []);
        }

        // Of two pods that name one address, the one that is leaving, or else the older, has had it. No node speaks for the addresses of another.
        var taken = new HashSet<Address>();
        var ordered = pods.Where(p => p.Node is not null).OrderBy(p => p.Metadata.DeletionTimestamp is not null).ThenByDescending(p => p.Metadata.CreationTimestamp);
        foreach (var pod in ordered.ThenBy(p => p.Metadata.Uid, StringComparer.Ordinal))
        {
            if (_spaces.TryGetValue(pod.Metadata.Namespace ?? "", out var space))
            {
                var ofNode = ranges.GetValueOrDefault(pod.Node!, []);
                var member = new Member(pod, [.. pod.Addresses.Where(a => ofNode.Any(r => r.Contains(a)) && taken.Add(a))], pod.Node == options.NodeName);
                space.Members.Add(member);
                if (member.IsLocal)
                {
                    space.Local.Add(member);
                }

                _members++;
            }
        }

        var system = _spaces.GetValueOrDefault(DnsNamespace)?.Members ?? [];
        var isDns = LabelRequirements.OfSet(s_dnsLabels);
        _replicas = [.. system.Where(m => isDns.Matches(m.Pod.Metadata.Labels)).SelectMany(m => m.Addresses)];

        // Whoever may ask the replicas may ask the node's own server, which stands in for them.
        var standIn = new PolicyPod { Metadata = new ObjectMeta { Namespace = DnsNamespace, Labels = s_dnsLabels }, Ports = [("dns", "udp", 53), ("dns-tcp", "tcp", 53)] };
        system.Add(new Member(standIn, LocalDns, false));
    }

    /// <summary>Where pods reach the DNS server of their node.</summary>
    public static IReadOnlyList<Address> LocalDns { get; } = [Address.Of(ClusterDefaults.NodeLocalDns), Address.Of(ClusterDefaults.NodeLocalDnsIPv6)];

    /// <summary>All addresses that a pod may have.</summary>
    public AddressSet PodAddresses { get; }

    /// <summary>Those of this node's probe pod.</summary>
    public IReadOnlyList<IPAddress> ProbeAddresses { get; }

    /// <summary>The pods of this node.</summary>
    public IEnumerable<Member> Local => _spaces.Values.SelectMany(s => s.Local);

    /// <summary>Whether a later version of a node makes the same rules.</summary>
    public static bool AreAlike(Node before, Node after) =>
        LabelSets.AreSame(before.Metadata.Labels, after.Metadata.Labels) && RangesOf(before).SequenceEqual(RangesOf(after))
        && (before.Status?.Addresses ?? []).Select(a => a.Address).SequenceEqual((after.Status?.Addresses ?? []).Select(a => a.Address));

    public bool HasLocalPodsIn(string? @namespace) => _spaces.GetValueOrDefault(@namespace ?? "")?.Local.Count > 0;

    public IEnumerable<Member> Select(PodSelection selection, bool onlyLocal)
    {
        var spaces = selection.Namespace is { } name ? _spaces.TryGetValue(name, out var one) ? [one] : [] : _spaces.Values.Where(s => selection.Namespaces.Matches(s.Labels));
        return spaces.SelectMany(s => onlyLocal ? s.Local : s.Members).Where(m => selection.Pods.Matches(m.Pod.Metadata.Labels));
    }

    /// <summary>At most how many texts are compared to find these pods.</summary>
    public long CostOf(PodSelection selection) =>
        selection.Weight * (selection.Namespace is { } name ? 1 + (_spaces.GetValueOrDefault(name)?.Members.Count ?? 0) : _spaces.Count + _members);

    /// <summary>The addresses of a rule's peers, but for those of the pods that it selects.</summary>
    public AddressSet NetworksOf(Peers peers, Verdict verdict, bool egress)
    {
        var networks = peers.Networks;
        if (networks.Ranges.Count + peers.Nodes.Count == 0)
        {
            return networks;
        }

        if (!egress)
        {
            // What a node sends over an overlay comes from its address in the pod range: a policy is to mean the same with and without one.
            return networks.With(_nodes.Where(n => n.Addresses.Any(networks.Contains)).SelectMany(n => n.InPodRange));
        }

        // Link-local addresses are denied for the sake of a cloud's metadata, not of DNS.
        networks = _replicas.Exists(networks.Contains) ? networks.With(LocalDns) : verdict == Verdict.Allow ? networks : networks.Without(AddressSet.None.With(LocalDns));
        return networks.With(_nodes.Where(n => peers.Nodes.Any(s => s.Matches(n.Node.Metadata.Labels))).SelectMany(n => n.Addresses.Concat(n.InPodRange)));
    }

    private static AddressRange[] RangesOf(Node node) =>
    [
        .. (node.Spec?.PodCIDRs ?? []).Append(node.Spec?.PodCIDR)
            .Select(text => AddressRules.TryParseRange(text, out var range) ? AddressRange.Of(range) : (AddressRange?)null).OfType<AddressRange>().Distinct(),
    ];

    private sealed record Space(Dictionary<string, string>? Labels, List<Member> Members, List<Member> Local);
}
