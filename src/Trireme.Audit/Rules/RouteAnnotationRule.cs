using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class RouteAnnotationRule()
    : Rule(
        "route-annotation",
        "An Ingress, Gateway or route that Trireme serves has an annotation or a path pattern that is invalid or not "
            + "supported."
    )
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster)
    {
        var classifier = RouteRestrictionRule.ClassifierOf(cluster);
        return from route in cluster.Inventory.Objects
            let problems = classifier.AnnotationProblems(route).ToList()
            where problems.Count > 0
            select new Finding(
                problems.Exists(problem => problem.Closes) ? Level.Warning : Level.Info,
                Subject.Of(route),
                $"is not served as written: {string.Join("; ", problems.Select(problem => problem.Message))}",
                "the requests that rely on it",
                "now and " + UntilSomebodyActs,
                new Mend("Correct or remove it, or use the controller that it was written for")
            );
    }
}
