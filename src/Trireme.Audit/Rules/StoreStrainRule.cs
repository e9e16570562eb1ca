using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StoreStrainRule() : Rule(
    "store-strain",
    "A slow disk or network makes the store elect again and again, and controllers lose their leases. Looked at: fsync, commits, round trips, changes of the leader, failed proposals and calls.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from machine in cluster.Machines
        where machine.Facts.Member?.Strain is not null
        select new Finding(
            Level.Warning, Subject.Of(machine.Node), $"its store member says: {machine.Facts.Member!.Strain}", "writes and leases", "seconds, again and again",
            new("Give the store a fast disk of its own, and processors that pods cannot take"));
}
