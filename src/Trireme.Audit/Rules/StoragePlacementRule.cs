using Trireme.Api.Volumes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StoragePlacementRule()
    : Rule("storage-placement", "One zone or rack holds most copies of some replicated data, or most Ceph monitors.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster)
    {
        if (cluster.Storage.Report is not { State: StorageState.Healthy })
        {
            return [];
        }

        return from domain in cluster.Domains
            // Other rules report a domain that holds the whole cluster, and the disks of etcd.
            where domain.Machines.Count < cluster.Nodes.Count && domain.Kind != "disk"
            let impact = cluster.Storage.ImpactOf(domain)
            where impact is not null
            select new Finding(
                Level.Warning,
                Subject.Of(domain.ToString()),
                $"without it, {impact}",
                "replicated volumes",
                UntilRepair,
                new("Put the nodes with storage disks in three failure domains")
            );
    }
}
