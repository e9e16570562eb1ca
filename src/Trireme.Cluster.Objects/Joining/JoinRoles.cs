using Trireme.Api;
using Trireme.Cluster.Manifests;

namespace Trireme.Cluster.Joining;

/// <summary>What machines that join may do, and nodes beyond what the API server grants them by itself.</summary>
internal static class JoinRoles
{
    /// <summary>The ConfigMap of reboots and settings rollouts.</summary>
    public const string RolloutName = "trireme-rollout";

    /// <summary>The ConfigMap that exists while automation is paused.</summary>
    public const string PauseName = "trireme-automation-pause";

    private const string Rbac = "/apis/rbac.authorization.k8s.io/v1";
    private const string Group = "rbac.authorization.k8s.io";

    public static IReadOnlyList<Manifest> All() =>
    [
        // A bootstrapper may ask for a node's certificate, and gets it without a person's word.
        Bind("trireme:kubelet-bootstrap", "system:node-bootstrapper", BootstrapToken.Group),
        Bind("trireme:node-autoapprove-bootstrap", "system:certificates.k8s.io:certificatesigningrequests:nodeclient", BootstrapToken.Group),
        Bind("trireme:node-autoapprove-certificate-rotation", "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient", WellKnownUsers.Nodes),

        // A machine that joins looks whether its name is taken.
        Manifest.Parse($"{Rbac}/clusterroles", $$$"""
            {"apiVersion":"{{{Group}}}/v1","kind":"ClusterRole","metadata":{"name":"trireme:get-nodes"},"rules":[{"apiGroups":[""],"resources":["nodes"],"verbs":["get"]}]}
            """),
        Bind("trireme:get-nodes", "trireme:get-nodes", BootstrapToken.Group),

        // The proxy of a worker has its node's identity.
        Bind("trireme:node-proxier", "system:node-proxier", WellKnownUsers.Nodes),
        .. Read("kube-system", "trireme:join-config", "configmaps", JoinMaterial.ConfigName, BootstrapToken.Group),
        .. Read("kube-system", "trireme:join-certs", "secrets", JoinMaterial.CertificatesName, BootstrapToken.ServerGroup),
        .. Allow(["get", "list", "watch"], "kube-public", "trireme:authorities", "configmaps", JoinMaterial.AuthoritiesName, WellKnownUsers.Nodes),
        .. ReadUpgrades(),
        .. Allow(["get", "list", "watch"], "kube-system", "trireme:rollout", "configmaps", RolloutName, WellKnownUsers.Nodes),
        .. Allow(["get", "list", "watch"], "kube-system", "trireme:automation-pause", "configmaps", PauseName, WellKnownUsers.Nodes),
        .. Allow(["get", "list", "watch"], "kube-system", "trireme:node-settings", "secrets", JoinMaterial.NodeSettingsName, WellKnownUsers.Nodes, BootstrapToken.Group),
        .. Read("kube-public", "trireme:cluster-info", "configmaps", JoinMaterial.ClusterInfoName, WellKnownUsers.Unauthenticated, WellKnownUsers.Authenticated),
    ];

    /// <summary>Nodes learn from the cluster which program they are to run.</summary>
    public static IEnumerable<Manifest> ReadUpgrades() => Allow(["get", "list", "watch"], "kube-system", "trireme:upgrade", "configmaps", JoinMaterial.UpgradeName, WellKnownUsers.Nodes);

    private static Manifest Bind(string name, string role, string group) => Manifest.Parse($"{Rbac}/clusterrolebindings", $$"""
        {"apiVersion":"{{Group}}/v1","kind":"ClusterRoleBinding","metadata":{"name":"{{name}}"},
         "roleRef":{"apiGroup":"{{Group}}","kind":"ClusterRole","name":"{{role}}"},
         "subjects":[{"apiGroup":"{{Group}}","kind":"Group","name":"{{group}}"}]}
        """);

    private static IEnumerable<Manifest> Read(string @namespace, string name, string resource, string objectName, params string[] groups) =>
        Allow(["get"], @namespace, name, resource, objectName, groups);

    private static IEnumerable<Manifest> Allow(string[] verbs, string @namespace, string name, string resource, string objectName, params string[] groups)
    {
        var verbList = string.Join(',', verbs.Select(verb => $"\"{verb}\""));
        var subjects = string.Join(',', groups.Select(g => $$"""{"apiGroup":"{{Group}}","kind":"Group","name":"{{g}}"}"""));
        yield return Manifest.Parse($"{Rbac}/namespaces/{@namespace}/roles", $$"""
            {"apiVersion":"{{Group}}/v1","kind":"Role","metadata":{"name":"{{name}}","namespace":"{{@namespace}}"},
             "rules":[{"apiGroups":[""],"resources":["{{resource}}"],"resourceNames":["{{objectName}}"],"verbs":[{{verbList}}]}]}
            """);
        yield return Manifest.Parse($"{Rbac}/namespaces/{@namespace}/rolebindings", $$"""
            {"apiVersion":"{{Group}}/v1","kind":"RoleBinding","metadata":{"name":"{{name}}","namespace":"{{@namespace}}"},
             "roleRef":{"apiGroup":"{{Group}}","kind":"Role","name":"{{name}}"},"subjects":[{{subjects}}]}
            """);
    }
}
