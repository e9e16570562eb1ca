using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;
using Trireme.Api.Validation;

namespace Trireme.Api.Balancers;

/// <summary>What those who give Services their addresses and the machines that hold them agree on (docs/guides/load-balancer.md).</summary>
public static class LoadBalancers
{
    /// <summary>The <c>loadBalancerClass</c> that means Trireme's, as none does.</summary>
    public const string Class = "trireme.dev/load-balancer";

    /// <summary>Name of the ConfigMap in <c>kube-system</c> that has the <see cref="AddressPool"/>.</summary>
    public const string Settings = "trireme-load-balancer";

    /// <summary>Its key there.</summary>
    public const string AddressesKey = "addresses";

    /// <summary>Type of the condition by which a Service says where its addresses are from, or why it has none. Addresses of a Service without it are another load balancer's.</summary>
    public const string Assigned = "trireme.dev/AddressAssigned";

    /// <summary>Its reason for addresses that no machine has by itself: one has to hold them.</summary>
    public const string FromPool = "FromPool";

    /// <summary>The kernel's routing table in which a machine lists the addresses that it can serve, for a routing daemon to announce. No packet is routed by it.</summary>
    public const string RouteTable = "8484";

    /// <summary>The packet filter's table for them, in the family <c>inet</c>.</summary>
    public const string FilterTable = "trireme-load-balancer";

    private const string Excluded = "node.kubernetes.io/exclude-from-external-load-balancers";

    /// <summary>The condition <see cref="Assigned"/>; null when the Service has none.</summary>
    public static Condition? Assignment(this Service service) => service.Status?.Conditions?.Find(c => c.Type == Assigned);

    /// <summary>The addresses in a Service's status, whoever gave them.</summary>
    public static IEnumerable<IPAddress> BalancerAddresses(this Service service) =>
        (service.Status?.LoadBalancer?.Ingress ?? []).Select(i => AddressRules.TryParse(i.Ip, out var address) ? address : null).OfType<IPAddress>();

    /// <summary>Whether it leads to Trireme's ingress proxy, which runs on every server.</summary>
    public static bool LeadsToIngress(this Service service) => service.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.Ingress) == "true";

    /// <summary>The nodes at which traffic from outside may enter: the ready ones, or all when none is, as it is when only the control plane is in trouble.</summary>
    public static IReadOnlyList<Node> Entrances(IEnumerable<Node> nodes)
    {
        var allowed = nodes.Where(n => n.Metadata.Labels?.ContainsKey(Excluded) != true).ToList();
        return allowed.Exists(n => n.IsReady()) ? allowed.FindAll(n => n.IsReady()) : allowed;
    }

    /// <summary>Names of the nodes with a ready endpoint; when there is none, with one that terminates and still serves (KEP-1669).</summary>
    public static IReadOnlySet<string> NodesServing(IEnumerable<EndpointSlice> slices)
    {
        var endpoints = slices.SelectMany(s => s.Endpoints ?? []).Where(e => e.NodeName is not null).ToList();
        var ready = endpoints.FindAll(e => e.Conditions?.Ready is not false);
        return (ready.Count > 0 ? ready : endpoints.Where(e => e.Conditions is { Serving: true, Terminating: true })).Select(e => e.NodeName!).ToHashSet(StringComparer.Ordinal);
    }
}
