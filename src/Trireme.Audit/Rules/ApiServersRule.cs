using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ApiServersRule() : Rule(
    "api-servers",
    "All API servers that work are on one machine, or on machines that are lost together.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from loss in cluster.Losses.Where(l => l.StopsApi).Take(1)
        where loss.Domain.IsMachine || loss.Domain.Machines.Count < cluster.Nodes.Count
        select new Finding(
            Level.Critical, Subject.Of("the API"), $"no server works outside of {loss.Domain}", "kubectl, and " + EveryChange, UntilRepair,
            Mend.Run("Start the others, or join more. Or see whether one is enough for you", "trireme advise"));
}
