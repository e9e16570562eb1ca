using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class VolumeTiedRule() : Rule(
    "volume-tied",
    "Pods cannot leave the machine or zone of their volumes. With all replicas' volumes in one, the data have no second home.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        let ties = workload.Pods.Select(cluster.Placement.TiesOf).ToList()
        let nodes = ties.Count > 0 && ties.TrueForAll(t => t.Count > 0)
            ? cluster.Nodes.Where(n => ties.Exists(all => all.TrueForAll(t => t.Match(n.Name, n.Metadata.Labels)))).Select(n => n.Name)
            : workload.Pods.Where(_ => workload.HostData is not null).Select(p => p.Spec?.NodeName ?? "")
        let domain = cluster.Holding(nodes)
        where domain is not null && !cluster.HasStandIn(workload)
        let volumes = workload.Pods.SelectMany(cluster.VolumesOf).Select(v => v.Name).DefaultIfEmpty(workload.HostData)
        select new Finding(
            Level.Warning, Subject.Of(workload), $"its volumes ({volumes.Listed()}) are reached only from {domain}", $"{workload}, and its data",
            "until that is repaired; for ever with the disk", new("Let the program replicate to a volume elsewhere, or use storage that does; keep backups"));
}
