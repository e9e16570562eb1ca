using Trireme.Api;
using Trireme.Api.Models.Rbac.V1;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Bootstrap;

/// <summary>Default roles that exist only with a feature gate.</summary>
internal static class GatedRoles
{
    private const string RbacGroup = "rbac.authorization.k8s.io";

    public static IEnumerable<(ClusterRole Role, ClusterRoleBinding Binding)> Of(FeatureGates gates)
    {
        var controllers = ("User", ClusterIdentities.ControllerManager);
        if (gates.HasFlag(FeatureGates.TrustBundles))
        {
            var attest = Rule("signers", "attest");
            attest.ResourceNames = [WellKnownSigners.ApiServerServing];
            yield return Grant(
                "system:controller:kube-apiserver-serving-clustertrustbundle-publisher",
                controllers,
                attest,
                Rule("clustertrustbundles", "create", "delete", "list", "update", "watch")
            );
            yield return Grant(
                "system:cluster-trust-bundle-discovery",
                ("Group", "system:serviceaccounts"),
                Rule("clustertrustbundles", "get", "list", "watch")
            );
        }

        if (gates.HasFlag(FeatureGates.PodCertificates))
        {
            yield return Grant(
                "system:controller:podcertificaterequestcleaner",
                controllers,
                Rule("podcertificaterequests", "delete", "get", "list", "watch")
            );
        }
    }

    private static PolicyRule Rule(string resource, params List<string> verbs) =>
        new()
        {
            ApiGroups = ["certificates.k8s.io"],
            Resources = [resource],
            Verbs = verbs,
        };

    private static (ClusterRole, ClusterRoleBinding) Grant(
        string name,
        (string Kind, string Name) subject,
        params List<PolicyRule> rules
    )
    {
        var role = new ClusterRole
        {
            Metadata = new() { Name = name },
            Rules = rules,
        };
        var binding = new ClusterRoleBinding
        {
            Metadata = new() { Name = name },
            RoleRef = new()
            {
                ApiGroup = RbacGroup,
                Kind = "ClusterRole",
                Name = name,
            },
            Subjects =
            [
                new()
                {
                    ApiGroup = RbacGroup,
                    Kind = subject.Kind,
                    Name = subject.Name,
                },
            ],
        };
        return (BootstrapPolicy.Rbac([role])[0], BootstrapPolicy.Rbac([binding])[0]);
    }
}
