using System.Net;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class RouteAnnotationRule()
    : Rule(
        "route-annotation",
        "An Ingress, Gateway, route or LoadBalancer Service that Trireme serves has an annotation or a path pattern "
            + "that is invalid or not supported, or needs a setting that its IngressClass lacks."
    )
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster)
    {
        var classifier = RouteRestrictionRule.ClassifierOf(cluster);
        return from route in cluster.Inventory.Objects
            let problems = (
                route is Service service ? ProblemsOf(service, cluster) : classifier.AnnotationProblems(route)
            ).ToList()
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

    // The audit reads no ConfigMaps, so the Service's status must show whether the annotations apply.
    private static IEnumerable<RouteProblem> ProblemsOf(Service service, ClusterModel cluster)
    {
        var isOurs = service.Assignment() is not null || cluster.Nodes.Count == 0;
        var given = service.BalancerAddresses().ToList();
        var hasItsAddresses =
            given.Count == 0
            || BalancerAnnotations
                .AddressesOf(service)
                .All(text => IPAddress.TryParse(text, out var wish) && given.Contains(wish));
        return isOurs
            ? BalancerAnnotations.Problems(service, hasItsAddresses).Select(text => new RouteProblem(text, false))
            : [];
    }
}
