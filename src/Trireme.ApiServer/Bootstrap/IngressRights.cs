using Trireme.Api;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Rbac.V1;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Bootstrap;

/// <summary>What the servers' proxies for Ingresses and Gateways may do. Any Secret may hold a certificate, which is why they run on servers only.</summary>
internal static class IngressRights
{
    private const string Name = "trireme:ingress";
    private const string Group = "rbac.authorization.k8s.io";
    private const string Gateways = "gateway.networking.k8s.io";

    public static ClusterRole ClusterRole() => new()
    {
        Metadata = new ObjectMeta { Name = Name },
        Rules =
        [
            Rule("", ["configmaps", "namespaces", "nodes", "secrets"], "list", "watch"),
            Rule("", ["secrets"], "create", "get", "update"), // by IngressRestriction only those of automatic HTTPS
            Rule("", ["services"], "create", "delete", "get", "list", "update", "watch"),
            Rule("", ["events"], "create", "patch", "update"),
            Rule("apiextensions.k8s.io", ["customresourcedefinitions"], "list", "watch"),
            Rule("discovery.k8s.io", ["endpointslices"], "create", "delete", "get", "list", "patch", "update", "watch"),
            Rule("networking.k8s.io", ["ingressclasses", "ingresses"], "list", "watch"),
            Rule("networking.k8s.io", ["ingresses/status"], "update"),
            Rule(Gateways, ["backendtlspolicies", "gatewayclasses", "gateways", "grpcroutes", "httproutes", "referencegrants", "tlsroutes"], "get", "list", "watch"),
            Rule(Gateways, ["gatewayclasses"], "create"),
            Rule(Gateways, ["backendtlspolicies/status", "gatewayclasses/status", "gateways/status", "grpcroutes/status", "httproutes/status", "tlsroutes/status"], "patch"),
        ],
    };

    public static ClusterRoleBinding ClusterRoleBinding() => new()
    {
        Metadata = new ObjectMeta { Name = Name },
        RoleRef = new RoleRef { ApiGroup = Group, Kind = "ClusterRole", Name = Name },
        Subjects = [User()],
    };

    /// <summary>They elect who writes, and record which namespace has which hosts.</summary>
    public static Role Role() => new()
    {
        Metadata = new ObjectMeta { Namespace = "kube-system", Name = Name },
        Rules =
        [
            new PolicyRule { ApiGroups = ["coordination.k8s.io"], Resources = ["leases"], ResourceNames = [ClusterDefaults.IngressLease], Verbs = ["get", "patch", "update", "watch"] },
            Rule("coordination.k8s.io", ["leases"], "create"), // what is to be made has no name yet
            Rule("", ["configmaps"], "create", "delete", "get", "list", "update", "watch"), // one for each namespace, and by IngressRestriction no other
        ],
    };

    public static RoleBinding RoleBinding() => new()
    {
        Metadata = new ObjectMeta { Namespace = "kube-system", Name = Name },
        RoleRef = new RoleRef { ApiGroup = Group, Kind = "Role", Name = Name },
        Subjects = [User()],
    };

    private static PolicyRule Rule(string group, List<string> resources, params List<string> verbs) => new() { ApiGroups = [group], Resources = resources, Verbs = verbs };

    private static Subject User() => new() { ApiGroup = Group, Kind = "User", Name = ClusterIdentities.Ingress };
}
