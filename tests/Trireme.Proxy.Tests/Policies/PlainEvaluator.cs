using System.Net;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Proxy.Tests.Policies;

/// <summary>What the API's texts say of one connection, read off the JSON of the policies. It shares nothing with what makes the rules.</summary>
internal sealed class PlainEvaluator(IReadOnlyList<ApiNode> policies, IReadOnlyList<Pod> pods, IReadOnlyList<Namespace> namespaces)
{
    /// <summary>Node n1 judges for its own pods, and always reaches them.</summary>
    public bool Allows(Probe probe) => probe.From == PolicyNetwork.N1
        || ((!PolicyNetwork.OnBridge.Contains(probe.From) || Allows(probe, PodAt(probe.From)!, probe.To, "egress", "to"))
            && (!PolicyNetwork.OnBridge.Contains(probe.To) || Allows(probe, PodAt(probe.To)!, probe.From, "ingress", "from")));

    private static IEnumerable<ApiNode> Items(ApiNode? list) => list as ApiArray ?? [];

    private static string? Text(ApiNode? node, params string[] path) => node?.Find(path)?.AsString();

    private static bool Selects(ApiNode? selector, Dictionary<string, string>? labels) =>
        (selector?["matchLabels"] as ApiObject ?? []).All(l => labels?.GetValueOrDefault(l.Key) == l.Value.AsString())
        && Items(selector?["matchExpressions"]).All(e => (Text(e, "operator"), labels?.GetValueOrDefault(Text(e, "key")!)) switch
        {
            ("In", var value) => Items(e["values"]).Any(v => v.AsString() == value),
            ("NotIn", var value) => Items(e["values"]).All(v => v.AsString() != value),
            ("Exists", var value) => value is not null,
            (_, var value) => value is null,
        });

    private static bool Within(ApiNode? cidr, IPAddress address) => IPNetwork.Parse(cidr!.AsString()!).Contains(address);

    private static bool Within(Probe probe, ApiNode? first, ApiNode? last) => first?.AsInt64() <= probe.Port && probe.Port <= last?.AsInt64();

    private bool Allows(Probe probe, Pod own, End other, string direction, string peers)
    {
        if (OfTier("Admin") is { } first)
        {
            return first;
        }

        var selecting = policies.Where(p => Text(p, "kind") == "NetworkPolicy" && Text(p, "metadata", "namespace") == own.Metadata.Namespace
            && Selects(p.Find("spec", "podSelector"), own.Metadata.Labels)
            && Items(p.Find("spec", "policyTypes")).Any(t => string.Equals(t.AsString(), direction, StringComparison.OrdinalIgnoreCase))).ToList();
        return selecting.Count == 0 ? OfTier("Baseline") ?? true : selecting.SelectMany(p => Items(p.Find("spec", direction))).Any(rule =>
            (!Items(rule[peers]).Any() || Items(rule[peers]).Any(IsPeer)) && (!Items(rule["ports"]).Any() || Items(rule["ports"]).Any(IsPort)));

        bool IsPeer(ApiNode peer) => peer["ipBlock"] is { } block
            ? Within(block["cidr"], other.In(probe.V6)) && !Items(block["except"]).Any(hole => Within(hole, other.In(probe.V6)))
            : PodAt(other) is { } pod && Selects(peer["podSelector"], pod.Metadata.Labels)
                && (peer["namespaceSelector"] is { } selector ? Selects(selector, LabelsAround(pod)) : pod.Metadata.Namespace == own.Metadata.Namespace);

        bool IsPort(ApiNode port) => Text(port, "protocol") == probe.Protocol
            && (port["port"] is null || IsNamed(probe, Text(port, "port")) || Within(probe, port["port"], port["endPort"] ?? port["port"]));

        bool? OfTier(string tier) => policies
            .Where(p => (Text(p, "kind") switch { "AdminNetworkPolicy" => "Admin", "BaselineAdminNetworkPolicy" => "Baseline", _ => Text(p, "spec", "tier") }) == tier)
            .Where(p => Means(p.Find("spec", "subject")!, own)).OrderBy(p => p.Find("spec", "priority")?.AsInt64() ?? 1001)
            .SelectMany(p => Items(p.Find("spec", direction)))
            .Where(rule => Items(rule[peers]).Any(IsAdminPeer) && ((rule["ports"] ?? rule["protocols"]) is not { } ports || Items(ports).Any(IsAdminPort)))
            .Select(rule => Text(rule, "action") == "Pass" ? null : (bool?)(Text(rule, "action") != "Deny")).FirstOrDefault();

        bool IsAdminPeer(ApiNode peer) => Items(peer["networks"]).Any(network => Within(network, other.In(probe.V6)))
            || (peer["nodes"] is { } nodes && PolicyNetwork.Nodes.Any(n => n.Metadata.Name == other.Name && Selects(nodes, n.Metadata.Labels)))
            || (PodAt(other) is { } pod && Means(peer, pod));

        bool IsAdminPort(ApiNode port) => IsNamed(probe, Text(port, "namedPort") ?? Text(port, "destinationNamedPort"))
            || (port["portNumber"] is { } one && Text(one, "protocol") == probe.Protocol && Within(probe, one["port"], one["port"]))
            || (port["portRange"] is { } many && Text(many, "protocol") == probe.Protocol && Within(probe, many["start"], many["end"]))
            || (port.Find(probe.Protocol.ToLowerInvariant(), "destinationPort") is { } to
                && Within(probe, to["number"] ?? to.Find("range", "start"), to["number"] ?? to.Find("range", "end")));
    }

    private bool Means(ApiNode subject, Pod pod) => (subject["namespaces"] is { } whole && Selects(whole, LabelsAround(pod)))
        || (subject["pods"] is { } some && Selects(some["namespaceSelector"], LabelsAround(pod)) && Selects(some["podSelector"], pod.Metadata.Labels));

    private bool IsNamed(Probe probe, string? name) =>
        PodAt(probe.To)?.Spec!.Containers![0].Ports!.Exists(p => p.Name == name && p.Protocol == probe.Protocol && p.ContainerPortValue == probe.Port) == true;

    private Pod? PodAt(End end) => pods.FirstOrDefault(p => p.Metadata.Name == end.Name);

    private Dictionary<string, string>? LabelsAround(Pod pod) => namespaces.Single(n => n.Metadata.Name == pod.Metadata.Namespace).Metadata.Labels;
}
