using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Selectors;
using Trireme.Api.Validation;

namespace Trireme.Proxy.Policies;

/// <summary>Reads NetworkPolicies. They only allow: what validation would have refused is left out. Pure.</summary>
internal static class NetworkPolicies
{
    public static Policy Read(NetworkPolicy policy)
    {
        var (spec, @namespace) = (policy.Spec ?? new NetworkPolicySpec(), policy.Metadata.Namespace ?? "");
        return new Policy(
            policy,
            Tier.Namespace,
            0,
            new PodSelection(@namespace, LabelRequirements.Everything, spec.PodSelector is null ? LabelRequirements.Everything : LabelRequirements.Of(spec.PodSelector)),
            IsAboutIngress(policy) ? [.. (spec.Ingress ?? []).Select(r => Rule(@namespace, r.From, r.Ports))] : null,
            IsAboutEgress(policy) ? [.. (spec.Egress ?? []).Select(r => Rule(@namespace, r.To, r.Ports))] : null,
            []);
    }

    public static bool IsAboutIngress(NetworkPolicy policy) => policy.Spec?.PolicyTypes is not { Count: > 0 } types || types.Contains("Ingress");

    public static bool IsAboutEgress(NetworkPolicy policy) => policy.Spec?.PolicyTypes is { Count: > 0 } types ? types.Contains("Egress") : policy.Spec?.Egress?.Count > 0;

    private static PolicyRule Rule(string @namespace, List<NetworkPolicyPeer>? peers, List<NetworkPolicyPort>? ports) =>
        new(Verdict.Allow, peers is null or [] ? null : PeersOf(@namespace, peers), ports is null or [] ? null : PortsOf(ports));

    private static Peers PeersOf(string @namespace, List<NetworkPolicyPeer> peers) => new(
        [.. peers.Where(p => p.PodSelector is not null || p.NamespaceSelector is not null).Select(p => new PodSelection(
            p.NamespaceSelector is null ? @namespace : null,
            p.NamespaceSelector is null ? LabelRequirements.Everything : LabelRequirements.Of(p.NamespaceSelector),
            p.PodSelector is null ? LabelRequirements.Everything : LabelRequirements.Of(p.PodSelector)))],
        new AddressSet(peers.Select(p => p.IpBlock).OfType<IPBlock>().SelectMany(RangesOf)),
        []);

    // The holes of one block are none in another.
    private static IReadOnlyList<AddressRange> RangesOf(IPBlock block)
    {
        var holes = (block.Except ?? []).ConvertAll(Parse);
        return Parse(block.Cidr) is { } whole && !holes.Contains(null) ? new AddressSet([whole]).Without(new AddressSet(holes.OfType<AddressRange>())).Ranges : [];

        static AddressRange? Parse(string? text) => AddressRules.TryParseAround(text, out var range) ? AddressRange.Of(range) : null;
    }

    private static PortChoice PortsOf(List<NetworkPolicyPort> ports)
    {
        var (numbers, names) = (new List<PortRange?>(), new HashSet<PortName>());
        foreach (var port in ports)
        {
            var protocol = PortChoice.ProtocolOf(port.Protocol);
            if (port.Port is not { } which)
            {
                numbers.Add(PortRange.Of(protocol, 0, ushort.MaxValue));
            }
            else if (!which.IsString)
            {
                numbers.Add(PortRange.Of(protocol, which.IntValue, port.EndPort ?? which.IntValue));
            }
            else if (protocol is not null)
            {
                names.Add(new PortName(protocol, which.ToString()));
            }
        }

        return new PortChoice([.. numbers.OfType<PortRange>()], names);
    }
}
