using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ProbePortRule() : Rule(
    "probe-port",
    "A probe that names a port which its container does not have is never run. Numbers need no declaration.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        from container in workload.Spec.Containers ?? []
        from probe in new[] { container.ReadinessProbe, container.LivenessProbe, container.StartupProbe }
        let port = probe?.HttpGet?.Port ?? probe?.TcpSocket?.Port
        where port is { IsString: true, IntValue: 0 } && container.Ports?.Exists(p => p.Name == port.ToString()) != true
        select new Finding(
            Level.Warning, Subject.Of(workload), $"{container.Name} has no port called {port}", "what the probe was to see to", UntilSomebodyActs,
            Mend.Kubectl("Name the port, or use its number", "edit", workload.Object));
}
