using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Routes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class RouteRestrictionRule()
    : Rule(
        "route-restriction",
        "Trireme refuses the requests of an Ingress, Gateway or route that asks for an access restriction which it "
            + "does not enforce, such as a Traefik middleware, an nginx snippet or an invalid allow-list."
    )
{
    private const string BuiltInClass = IngressClassSettings.BuiltInClass;

    internal override IEnumerable<Finding> Check(ClusterModel cluster)
    {
        var classifier = ClassifierOf(cluster);
        return from route in cluster.Inventory.Objects
            let restrictions = classifier.Unenforced(route)
            where restrictions.Count > 0
            select new Finding(
                Level.Critical,
                Subject.Of(route),
                $"rejects requests because the access restriction in {restrictions.Listed()} is not enforced",
                "the requests that the restriction covers",
                "now and " + UntilSomebodyActs,
                Mend.Kubectl(
                    "Enforce it in the application or use its own controller. To serve the route to everybody",
                    "annotate",
                    route,
                    "--overwrite",
                    $"{AccessRestrictions.ServeUnprotected}=true"
                )
            );
    }

    internal static RouteClassifier ClassifierOf(ClusterModel cluster) =>
        RouteClassifier.Over([.. AssumedClasses(cluster), .. cluster.Inventory.Objects]);

    // Manifests name the built-in classes without containing them, and a tenant may not list them.
    private static IEnumerable<IKubernetesObject> AssumedClasses(ClusterModel cluster)
    {
        if (cluster.Knows<IngressClass>())
        {
            yield break;
        }

        yield return new IngressClass
        {
            Metadata = new()
            {
                Name = BuiltInClass,
                Annotations = new() { [IngressClassSettings.SslRedirectKey] = "true" },
            },
            Spec = new() { Controller = ClusterDefaults.IngressController },
        };
        yield return new GatewayDocument(
            new() { ["spec"] = new ApiObject { ["controllerName"] = RouteClassifier.GatewayController } }
        )
        {
            Kind = GatewayDocument.Classes.Kind,
            Metadata = new() { Name = BuiltInClass },
        };
    }
}
