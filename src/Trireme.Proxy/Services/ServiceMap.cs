using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Validation;
using Trireme.Primitives;

namespace Trireme.Proxy.Services;

/// <summary>Turns services and their endpoint slices into rules. Pure: objects in, rules out.</summary>
/// <remarks>
/// An endpoint counts when it is ready; when none of a service is, those that are terminating but still serve count, so that a rolling restart of the
/// last replica drops nothing (KEP-1669). Follows https://kubernetes.io/docs/reference/networking/virtual-ips/. What of an object cannot be read as what it
/// should be is passed over: stored objects may be older than the rules for them.
/// Every node holds every service, and rules grow with the product of ports and endpoints: so there is a bound on what one service gets, and an event says
/// what is left out.
/// </remarks>
public static class ServiceMap
{
    private const string SourceRangesAnnotation = "service.beta.kubernetes.io/load-balancer-source-ranges";
    private const int DefaultAffinitySeconds = 10800;
    private const int MaxAffinitySeconds = 86400;

    /// <summary>Ports of a service that are served: more than media servers use, which have the most.</summary>
    public const int MaxPorts = 1000;

    /// <summary>
    /// Endpoints of a service that are served, counted for each of its ports, and likewise its source ranges and external addresses: room for the largest
    /// clusters, and half a second of a node's time at worst.
    /// </summary>
    public const int MaxEntries = 20_000;

    /// <summary>
    /// The same for endpoints with which clients stay. Each has a set and a chain of its own, and what the kernel needs for them grows with the square of their
    /// number: half a second for these, a minute for ten times as many.
    /// </summary>
    public const int MaxAffinityEntries = 2000;

    /// <summary>Rules of all services as one node must have them, in the order of their names; no two of them have an address and port in common.</summary>
    /// <param name="services">All services.</param>
    /// <param name="slices">All endpoint slices.</param>
    /// <param name="nodeName">The node, for traffic policies that keep to it.</param>
    /// <param name="machines">What services may not take from the cluster's machines.</param>
    /// <param name="zone">The node's zone, for endpoints with hints.</param>
    /// <returns>The rules, and what services ask for and do not get.</returns>
    public static (IReadOnlyList<ServicePortRule> Rules, IReadOnlyList<Refusal> Refusals) Build(
        IEnumerable<Service> services, IEnumerable<EndpointSlice> slices, string nodeName, ReservedAddresses machines, string? zone = null)
    {
        var slicesByService = slices
            .Where(s => s.Metadata.Labels?.ContainsKey(WellKnownLabels.ServiceName) == true && !s.Metadata.Labels.ContainsKey(WellKnownLabels.Headless))
            .ToLookup(s => (s.Metadata.Namespace, s.Metadata.Labels![WellKnownLabels.ServiceName], s.AddressType));
        var wanted = new List<(Service, ServicePortRule)>();
        var cuts = new List<Refusal>();
        var families = machines.ServiceCidr.Families.ToList();
        foreach (var service in services.Where(IsOurs))
        {
            foreach (var family in families)
            {
                if (service.Spec is { Type: not "ExternalName" } spec && Addresses((spec.ClusterIPs ?? []).Prepend(spec.ClusterIP), family).FirstOrDefault() is { } address)
                {
                    var own = slicesByService[(service.Metadata.Namespace, service.Metadata.Name!, family.Name())];
                    wanted.AddRange(RulesOf(service, spec, address, own, nodeName, zone, cuts).Select(rule => (service, rule)));
                }
            }
        }

        var (rules, refusals) = PortClaims.Settle(wanted, machines);
        return (rules, [.. cuts, .. refusals]);
    }

    private static List<ServicePortRule> RulesOf(
        Service service, ServiceSpec spec, IPAddress address, IEnumerable<EndpointSlice> slices, string nodeName, string? zone, List<Refusal> cuts)
    {
        var ports = (spec.Ports ?? []).Where(p => IsPort(p.Port) && TryReadProtocol(p.Protocol, out _)).ToList();
        if (ports.Count > MaxPorts)
        {
            cuts.Add(new Refusal(service, "TooManyPorts", $"Only the first {MaxPorts} ports are served"));
            ports.RemoveRange(MaxPorts, ports.Count - MaxPorts);
        }

        var share = MaxEntries / Math.Max(1, ports.Count);
        var endpointShare = spec.SessionAffinity == "ClientIP" ? MaxAffinityEntries / Math.Max(1, ports.Count) : share;
        var endpoints = new ServiceEndpoints(slices, nodeName, zone, endpointShare);
        var family = address.AddressFamily;
        var balancers = Addresses((service.Status?.LoadBalancer?.Ingress ?? []).Where(i => i.IpMode is null or "VIP").Select(i => i.Ip), family).Distinct().ToList();
        var external = Cut([.. Addresses(spec.ExternalIPs ?? [], family).Concat(balancers).Distinct()], "external addresses");
        var common = new CommonPart(
            address,
            external,
            [.. balancers.Intersect(external)],
            SourceRangesOf(service) is { } ranges ? Cut(Disjoint(ranges, family), "source ranges") : null);
        if (SourceRangesOf(service)?.Exists(text => !AddressRules.TryParseAround(text.Trim(), out _)) == true)
        {
            cuts.Add(new Refusal(service, "InvalidSourceRange", $"An entry of {SourceRangesAnnotation} is not a CIDR such as 10.0.0.0/8, and matches no clients"));
        }

        var rules = ports.ConvertAll(port => Rule(service, spec, port, common, endpoints));
        if (endpoints.AreCut)
        {
            Tell(endpointShare, "endpoints");
        }

        return rules;

        List<T> Cut<T>(List<T> all, string what)
        {
            if (all.Count > share)
            {
                Tell(share, what);
                all.RemoveRange(share, all.Count - share);
            }

            return all;
        }

        void Tell(int room, string what) =>
            cuts.Add(new Refusal(service, "ServiceTooLarge", $"Only {room} {what} are served: that is the limit for a Service with {ports.Count} ports"));
    }

    private static ServicePortRule Rule(Service service, ServiceSpec spec, ServicePort port, CommonPart common, ServiceEndpoints endpoints)
    {
        TryReadProtocol(port.Protocol, out var protocol);
        var all = endpoints.Of(port, local: false);
        var local = spec.InternalTrafficPolicy == "Local" || spec.ExternalTrafficPolicy == "Local" ? endpoints.Of(port, local: true) : all;
        return new ServicePortRule
        {
            Name = $"{service.Metadata.Namespace}/{service.Metadata.Name}{(port.Name is { Length: > 0 } name ? ":" + name : "")}/{port.Port}",
            Protocol = protocol,
            Port = port.Port,
            ClusterAddress = common.ClusterAddress,
            ExternalAddresses = common.ExternalAddresses,
            LoadBalancerAddresses = common.LoadBalancerAddresses,
            SourceRanges = common.SourceRanges,
            GuardsEveryWay = common.SourceRanges is not null && service.LeadsToIngress()
                && (service.Assignment()?.Status == "True" || service.Metadata.Labels!.ContainsKey(Api.Routes.IngressClassSettings.ServiceLabel)),
            NodePort = spec.Type is "NodePort" or "LoadBalancer" && IsPort(port.NodePort) ? port.NodePort : 0,
            Backends = spec.InternalTrafficPolicy == "Local" ? local : all,
            ExternalBackends = spec.ExternalTrafficPolicy == "Local" ? local : all,
            ClusterWideBackends = spec is { InternalTrafficPolicy: "Local", ExternalTrafficPolicy: "Local" } ? all : null,
            PreserveSource = spec.ExternalTrafficPolicy == "Local",
            Affinity = spec.SessionAffinity == "ClientIP"
                ? TimeSpan.FromSeconds(spec.SessionAffinityConfig?.ClientIP?.TimeoutSeconds is { } given and > 0 and <= MaxAffinitySeconds ? given : DefaultAffinitySeconds)
                : null,
        };
    }

    /// <summary>Null for everybody. kube-proxy leaves the annotation, which is older than the field, to a cloud's balancer; here there is none before the node.</summary>
    private static List<string>? SourceRangesOf(Service service) => service.Spec!.LoadBalancerSourceRanges is { Count: > 0 } ranges ? ranges
        : service.Assignment() is not null && service.Metadata.Annotations?.GetValueOrDefault(SourceRangesAnnotation) is { } text && !string.IsNullOrWhiteSpace(text) ? [.. text.Split(',')]
        : null;

    /// <summary>The ranges of a family without those inside others, which a set of ranges does not take.</summary>
    private static List<IPNetwork> Disjoint(List<string> ranges, AddressFamily family)
    {
        // In the order of their first addresses a range is within another exactly when it is within the last one kept.
        var disjoint = new List<IPNetwork>();
        foreach (var range in ranges.Select(text => Range(text, family)).OfType<IPNetwork>().OrderBy(n => n.BaseAddress.Number()).ThenBy(n => n.PrefixLength))
        {
            if (disjoint.Count == 0 || !disjoint[^1].Contains(range.BaseAddress))
            {
                disjoint.Add(range);
            }
        }

        return disjoint;
    }

    private static IPNetwork? Range(string text, AddressFamily family) => AddressRules.TryParseAround(text.Trim(), out var range) && range.Family() == family ? range : null;

    private static IEnumerable<IPAddress> Addresses(IEnumerable<string?> texts, AddressFamily family) =>
        texts.Select(text => AddressRules.TryParse(text, out var address) && address.AddressFamily == family ? address : null).OfType<IPAddress>();

    internal static bool IsOurs(Service service) => service.Metadata.Labels?.ContainsKey(WellKnownLabels.ServiceProxyName) != true;

    internal static bool IsPort(int number) => number is > 0 and <= 65535;

    private static bool TryReadProtocol(string? text, out ServiceProtocol protocol)
    {
        (protocol, var isKnown) = text switch
        {
            null or "" or "TCP" => (ServiceProtocol.Tcp, true),
            "UDP" => (ServiceProtocol.Udp, true),
            "SCTP" => (ServiceProtocol.Sctp, true),
            _ => (default, false),
        };
        return isKnown;
    }

    /// <summary>What the rules of all ports of a service have in common.</summary>
    private sealed record CommonPart(
        IPAddress ClusterAddress, List<IPAddress> ExternalAddresses, List<IPAddress> LoadBalancerAddresses, List<IPNetwork>? SourceRanges);
}
