using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Pods;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class SlowEvictionRule() : Rule(
    "slow-eviction",
    "Pods stay on a failed node for five minutes, unless Trireme's fast failover applies, or indefinitely if they tolerate every taint. To check a workload against a limit, annotate it with "
        + "`check.trireme.dev/max-outage: 2m`.")
{
    private const string MaxOutage = "check.trireme.dev/max-outage";

    internal override IEnumerable<Finding> Check(ClusterModel cluster) => InvalidLimits(cluster).Concat(SlowWorkloads(cluster));

    private static IEnumerable<Finding> InvalidLimits(ClusterModel cluster) =>
        from workload in cluster.Workloads
        let limit = workload.Object.Annotation(MaxOutage)
        where limit is not null && FileFields.DurationOf(limit) is null
        select new Finding(
            Level.Warning, Subject.Of(workload), $"{MaxOutage}: \"{limit}\" is not a duration", "unknown: the limit was not checked", UntilSomebodyActs,
            new("Use a duration such as 90s, 2m or 1h"));

    private static IEnumerable<Finding> SlowWorkloads(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload is { IsScaled: true, Least: > 0 }
        let promise = workload.Object.Annotation(MaxOutage)
        let isBroken = FileFields.DurationOf(promise) is { } limit && workload.Least == 1 && !(cluster.RecoveryOf(workload) <= limit)
        where isBroken || (workload is { Patience: null, Kind: not "StatefulSet" } && cluster.RecoveryOf(workload) is null)
        select new Finding(
            workload.Least == 1 ? Level.Warning : Level.Info, Subject.Of(workload),
            isBroken ? $"failover takes longer than its max-outage of {promise}" : "is never evicted from a failed node", "the replica on that node", cluster.Outage(workload),
            Fix(cluster, workload));

    private static Mend Fix(ClusterModel cluster, Workload workload) => cluster.Failover switch
    {
        var failover when failover.AwaitsSwitch(workload) => Mend.Run("Enable fast failover", FailoverModel.EnableCommand),
        var failover when failover.AwaitsToleration(workload) => new($"Stop tolerating {WellKnownTaints.Unreachable}, so that fast failover applies"),
        var failover when failover.AwaitsPermission(workload) is { } loss => new($"It waits because {loss.Reason}. {loss.Change?.TrimEnd('.')}"),
        var failover when failover.CouldSelfFence(workload) => Mend.SelfFence(workload),
        { IsSupported: true } when cluster.RecoveryOf(workload) <= FailoverTimings.Fenced => Mend.Double(cluster, workload),
        _ when cluster.Storage.FailsOver(workload) => Mend.Double(cluster, workload),
        _ when workload.Kind == "StatefulSet" && !cluster.ControlPlane.IsFenced => new("Set up node fencing, or use the application's own replication"),
        _ => new($"Tolerate {WellKnownTaints.Unreachable} and {WellKnownTaints.NotReady} with tolerationSeconds: 10, before any other toleration"),
    };
}
