using Trireme.Api.Models.Admissionregistration.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NodeAddressRule() : Rule(
    "node-address",
    "Whoever is told the address of one node is lost with it. Looked at: the URLs of webhooks, the outside addresses of Services and Ingresses, and the images, variables and arguments of containers.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        (from webhook in CalledBackend.Webhooks(cluster)
         where webhook.Hook.FailurePolicy != FailurePolicyType.Ignore
         from node in NodesIn(cluster, [webhook.Hook.ClientConfig?.Url])
         select Found(Level.Critical, Subject.Of(webhook.Owner), node, $"the writes that {webhook.Hook.Name} is asked about"))
        .Concat(
            from workload in cluster.Workloads
            let texts = workload.Spec.Words.Concat(workload.Spec.Images).Concat((workload.Spec.Containers ?? []).SelectMany(c => c.Env ?? []).Select(e => e.Value))
            from node in NodesIn(cluster, texts)
            where workload is { Object: not Pod, Least: > 0 }
            select Found(Level.Warning, Subject.Of(workload), node, "what it needs from there"))
        .Concat(
            from service in cluster.All<Service>()
            from node in Only(cluster, AddressesOf(service))
            select Reached(Subject.Of(service), node))
        .Concat(
            from ingress in cluster.All<Ingress>()
            let addresses = (ingress.Status?.LoadBalancer?.Ingress ?? []).Select(i => i.Ip ?? i.Hostname).ToList()
            from node in Only(cluster, addresses)

            // An Ingress repeats the address of its controller's Service, and there it is mended.
            where !cluster.All<Service>().Any(s => AddressesOf(s).ToHashSet().SetEquals(addresses))
            select Reached(Subject.Of(ingress), node));

    private static IEnumerable<string?> AddressesOf(Service service) =>
        [.. service.Spec?.ExternalIPs ?? [], .. (service.Status?.LoadBalancer?.Ingress ?? []).Select(i => i.Ip ?? i.Hostname)];

    // A node may list among its own the virtual address that it holds now.
    private static List<Node> Only(ClusterModel cluster, IEnumerable<string?> addresses) => cluster.Nodes.Count > 1
        && addresses.OfType<string>().Select(a => cluster.ControlPlane.VirtualAddresses.Any(v => v.Address.Address == a) ? null : cluster.ControlPlane.NodeAt(a)).Distinct().ToList() is [{ } only]
        ? [only]
        : [];

    private static Finding Reached(Subject subject, Node node) => new(
        Level.Warning, subject, $"from outside it is reached only at the address of {node.Name}", "all traffic to it from outside", "until that machine is back, or clients learn another",
        new("Give it an address that moves, or those of several nodes"));

    // Who names several has thought of it.
    private static List<Node> NodesIn(ClusterModel cluster, IEnumerable<string?> texts) => cluster.Nodes.Count > 1
        && texts.SelectMany(text => (text ?? "").Split('/', ':', '=', ',', '@', ' ')).Where(word => word.Contains('.', StringComparison.Ordinal))
            .Select(cluster.ControlPlane.NodeAt).OfType<Node>().Distinct().ToList() is [_] only ? only : [];

    private static Finding Found(Level level, Subject subject, Node node, string dies) =>
        new(level, subject, $"it names the address of {node.Name}", dies, "until that machine is back", new("Name a Service, or an address that moves"));
}
