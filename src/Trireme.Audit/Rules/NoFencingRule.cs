using Trireme.Api;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NoFencingRule() : Rule(
    "no-fencing",
    "A StatefulSet's pod is not replaced while its silent machine might still run it. Something must prove that the machine is off.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from sets in cluster.Workloads.Where(w => w.Kind == "StatefulSet" && w.Replicas > 0).GroupBy(w => w.Kind)
        where cluster.Nodes.Count > 1 && !cluster.ControlPlane.IsFenced
        select new Finding(
            Level.Info, Subject.Of("the nodes"), "nothing is known to switch a silent one off", $"a replica of {sets.Listed()}", UntilSomebodyActs,
            new(cluster.ControlPlane.IsTrireme ? "Give the servers a fenceProgram in config.yaml" : $"Install an operator that fences nodes and sets {WellKnownTaints.OutOfService}"));
}
