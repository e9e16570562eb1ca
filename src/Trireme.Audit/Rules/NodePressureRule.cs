using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NodePressureRule() : Rule(
    "node-pressure",
    "A node that is short of disk, memory or process numbers, or has no network, says that it is ready. It drives pods away, and takes none from a lost machine.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from node in cluster.Nodes
        where node.IsUp && cluster.IsSettled(node)

        // The last two are node-problem-detector's.
        let troubles = node.Status!.Conditions!.FindAll(
            c => c is { Status: "True", Type: "DiskPressure" or "MemoryPressure" or "PIDPressure" or "NetworkUnavailable" or "KernelDeadlock" or "ReadonlyFilesystem" })
        where troubles.Count > 0
        select new Finding(
            Level.Warning, Subject.Of(node), $"it is ready, but has {troubles.Select(c => c.Type).Listed()}", "its pods, and the room for the next loss", "now, and " + UntilSomebodyActs,
            Mend.Kubectl("See what it lacks", "describe", node));
}
