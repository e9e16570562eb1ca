using Trireme.Api;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;
using Trireme.Primitives;

namespace Trireme.Audit.Rules;

internal sealed class SlowEvictionRule() : Rule(
    "slow-eviction",
    "Pods stay five minutes on a dead node, and for ever if they tolerate everything. Say what a workload promises by the annotation `check.trireme.dev/max-outage: 2m`.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload is { Kind: "Deployment", IsScaled: true, Least: > 0 }
        let promise = workload.Object.Annotation("check.trireme.dev/max-outage")
        let isBroken = GoDuration.TryParse(promise ?? "", out var limit) && workload.Least == 1 && !(cluster.RecoveryOf(workload) <= limit)
        where isBroken || workload.Patience is null
        select new Finding(
            workload.Least == 1 ? Level.Warning : Level.Info, Subject.Of(workload),
            isBroken ? $"it promises {promise}, and stays longer on a dead node" : "it tolerates a dead node for ever", "the replica on that node", cluster.Outage(workload),
            new($"Tolerate {WellKnownTaints.Unreachable} and {WellKnownTaints.NotReady} with tolerationSeconds: 10, before any other toleration"));
}
