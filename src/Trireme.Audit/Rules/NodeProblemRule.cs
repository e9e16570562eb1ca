using Trireme.Api;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NodeProblemRule()
    : Rule(
        "node-problem",
        "A node reports that its disk, runtime, network, DNS, storage, a volume or a component fails or is slow. It may still be Ready."
    )
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from node in cluster.Nodes
        let problems = NodeProblems.Of(node)
        where problems.Count > 0
        select new Finding(
            LevelOf(problems),
            Subject.Of(node),
            $"reports {string.Join("; ", problems)}",
            "the pods that depend on that part",
            UntilRepair,
            Mend.Kubectl("Check its conditions and events", "describe", node)
        );

    internal static Level LevelOf(IEnumerable<NodeProblem> problems) =>
        problems.All(problem => problem.Reason is NodeProblems.Slow or NodeProblems.DependencyFailing)
            ? Level.Warning
            : Level.Critical;
}
