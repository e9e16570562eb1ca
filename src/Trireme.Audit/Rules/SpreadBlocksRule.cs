using Trireme.Api.Documents;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class SpreadBlocksRule() : Rule(
    "spread-blocks",
    "To a spread constraint with `DoNotSchedule` a dead machine or zone is the emptiest place. The replacements wait for it, unless the constraint honours taints.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from loss in cluster.Losses
        from held in loss.HeldBySpread.CountBy(w => w)
        group (loss.Domain, Pods: held.Value) by held.Key into losses
        let workload = losses.Key
        let worst = losses.MaxBy(l => l.Pods)

        // Who asks for a number of domains means it.
        let blind = workload.HardSpreads.Where(c => c is { NodeTaintsPolicy: not "Honor", MinDomains: null or 1 }).ToList()
        where blind.Count > 0 && workload.IsScaled
        select new Finding(
            Level.Info, Subject.Of(workload), $"without {worst.Domain}, its spread would leave {worst.Pods} of {workload.Replicas} replicas without a node", "these replicas", UntilRepair,
            Mend.Set("Let only nodes count that would take a pod", workload.Object, "spec.template.spec.topologySpreadConstraints", new ApiArray(
                blind.Select(c => new ApiObject { ["topologyKey"] = c.TopologyKey ?? "", ["whenUnsatisfiable"] = "DoNotSchedule", ["nodeTaintsPolicy"] = "Honor" }))));
}
