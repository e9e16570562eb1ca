using Trireme.Api;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NoFencingRule() : Rule(
    "no-fencing",
    "A StatefulSet's pod is not replaced while an unreachable node might still run it. Fencing confirms that the node is off.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from sets in cluster.Workloads.Where(w => w.Kind == "StatefulSet" && w.Replicas > 0 && !cluster.Failover.IsSelfFenced(w) && !cluster.Storage.FailsOver(w)).GroupBy(w => w.Kind)
        where cluster.Nodes.Count > 1 && !cluster.ControlPlane.IsFenced
        select new Finding(
            Level.Info, Subject.Of("the nodes"), "no fencing of unreachable nodes was found", $"a replica of {sets.Listed()}", UntilSomebodyActs,
            new(Fix(cluster)));

    private static string Fix(ClusterModel cluster) => cluster switch
    {
        { Failover.IsSupported: true } => $"Annotate pods whose volumes can move with {FailoverAnnotations.Failover}: {FailoverAnnotations.Fence}, or set fenceProgram in config.yaml on every server",
        { ControlPlane.IsTrireme: true } => "Set fenceProgram in config.yaml on every server",
        _ => $"Install an operator that fences nodes and sets {WellKnownTaints.OutOfService}",
    };
}
