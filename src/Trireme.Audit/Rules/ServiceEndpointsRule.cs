using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ServiceEndpointsRule() : Rule(
    "service-endpoints",
    "A Service that leads nowhere is an outage now. One with a single address that was written by hand, or reached by one node's address, is one to come.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from service in cluster.All<Service>()
        let found = Judge(cluster, service)
        where found.Evidence is not null && cluster.IsSettled(service)
        select new Finding(found.Level, Subject.Of(service), found.Evidence!, "the Service", UntilSomebodyActs, Mend.Kubectl("Give it two that work", "describe", service));

    private static (Level Level, string? Evidence) Judge(ClusterModel cluster, Service service) => service.Spec switch
    {
        { ExternalIPs: [var only] } when cluster.ControlPlane.NodeAt(only) is { } node => (Level.Warning, $"its one address outside is that of {node.Name}"),
        { Selector.Count: > 0 } when cluster.Knows<Pod>() && !cluster.ReadyBehind(service).Any() => cluster.Behind(service) switch
        {
            [] => (Level.Info, "it selects no workload"),
            var workloads when workloads.Any(w => w.Replicas > 0) => (Level.Warning, $"no pod of {workloads.Listed()} is ready"),
            _ => default,
        },
        { Selector: null or { Count: 0 } } when (service.Namespace, service.Name) != ("default", "kubernetes")
            && cluster.In<EndpointSlice>(service.Namespace).Where(s => s.Label(WellKnownLabels.ServiceName) == service.Name).SelectMany(s => s.Endpoints ?? []).ToList() is [{ TargetRef: null }] =>
            (Level.Info, "it has one endpoint, outside of the cluster"),
        _ => default,
    };
}
