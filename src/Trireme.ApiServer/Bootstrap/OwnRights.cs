using Trireme.Api;
using Trireme.Api.Models.Flowcontrol.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Rbac.V1;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;
using RbacSubject = Trireme.Api.Models.Rbac.V1.Subject;

namespace Trireme.ApiServer.Bootstrap;

/// <summary>What the identities of Trireme's own certificates (<see cref="ClusterIdentities"/>) may do: each no more than it does.</summary>
/// <remarks>
/// Made with the other bootstrap objects, hence there before a server is ready. A right is withdrawn as any of those are: annotate the binding with
/// <c>rbac.authorization.kubernetes.io/autoupdate: "false"</c> and remove its subject.
/// </remarks>
internal static class OwnRights
{
    private const string Group = "rbac.authorization.k8s.io";
    private const string Balancer = "trireme:api-balancer";
    private const string ClusterIPs = "trireme:ipaddress-controller";
    private const string PageFiles = "trireme:ui-files";
    private const string ApiServers = "trireme:api-servers";
    private const string VirtualAddress = "trireme:virtual-ip";

    /// <summary>
    /// A balancer probes API servers; the path is public otherwise, and a cluster may be closed to the public. Whoever may look at a namespace may see what its
    /// pods use, as where metrics-server is installed. The files of the page are for anybody, since a browser has no token before it has them; what it shows is not.
    /// </summary>
    public static List<ClusterRole> ClusterRoles() =>
    [
        IngressRights.ClusterRole(),
        RebalancerRights.ClusterRole(),
        new() { Metadata = new ObjectMeta { Name = ClusterIPs }, Rules = [new PolicyRule { ApiGroups = ["networking.k8s.io"], Resources = ["ipaddresses"], Verbs = ["create", "delete"] }] },
        new() { Metadata = new ObjectMeta { Name = Balancer }, Rules = [new PolicyRule { NonResourceURLs = ["/readyz"], Verbs = ["get"] }] },
        new() { Metadata = new ObjectMeta { Name = PageFiles }, Rules = [new PolicyRule { NonResourceURLs = ["/ui", "/ui/", "/ui/page.css", "/ui/page.js"], Verbs = ["get"] }] },
        new() { Metadata = new ObjectMeta { Name = "trireme:ui-viewer" }, Rules = [new PolicyRule { NonResourceURLs = ["/ui/picture"], Verbs = ["get"] }] },
        new()
        {
            Metadata = new ObjectMeta
            {
                Name = "system:aggregated-metrics-reader",
                Labels = new Dictionary<string, string>
                {
                    ["rbac.authorization.k8s.io/aggregate-to-admin"] = "true",
                    ["rbac.authorization.k8s.io/aggregate-to-edit"] = "true",
                    ["rbac.authorization.k8s.io/aggregate-to-view"] = "true",
                },
            },
            Rules = [new PolicyRule { ApiGroups = ["metrics.k8s.io"], Resources = ["pods", "nodes"], Verbs = ["get", "list", "watch"] }],
        },
    ];

    public static List<ClusterRoleBinding> ClusterRoleBindings() =>
    [
        IngressRights.ClusterRoleBinding(),
        RebalancerRights.ClusterRoleBinding(),
        Bind(ClusterIPs, ClusterIPs, new RbacSubject { ApiGroup = Group, Kind = "User", Name = ClusterIdentities.ControllerManager }),
        Bind("trireme:cluster-admins", "cluster-admin", GroupOf(ClusterIdentities.Administrators)),
        Bind("trireme:kubelet-client", "system:kubelet-api-admin", new RbacSubject { ApiGroup = Group, Kind = "User", Name = ClusterIdentities.KubeletClient }),
        Bind(PageFiles, PageFiles, GroupOf(WellKnownUsers.Authenticated), GroupOf(WellKnownUsers.Unauthenticated)),
        Bind(Balancer, Balancer, GroupOf(ClusterIdentities.Supervisors), GroupOf(UserInfo.NodesGroup)),
    ];

    /// <summary>It reads where they are, and supervisors agree on who announces the virtual address.</summary>
    public static List<Role> Roles() =>
    [
        IngressRights.Role(),
        DnsRights.Role(),
        new()
        {
            Metadata = new ObjectMeta { Namespace = "default", Name = ApiServers },
            Rules = [new PolicyRule { ApiGroups = ["discovery.k8s.io"], Resources = ["endpointslices"], ResourceNames = ["kubernetes"], Verbs = ["get"] }],
        },
        new()
        {
            Metadata = new ObjectMeta { Namespace = "kube-system", Name = VirtualAddress },
            Rules =
            [
                new PolicyRule { ApiGroups = ["coordination.k8s.io"], Resources = ["leases"], ResourceNames = ["trireme-virtual-ip"], Verbs = ["get", "update", "watch"] },
                new PolicyRule { ApiGroups = ["coordination.k8s.io"], Resources = ["leases"], Verbs = ["create"] }, // what is to be made has no name yet
            ],
        },
    ];

    public static List<RoleBinding> RoleBindings() =>
    [
        IngressRights.RoleBinding(),
        DnsRights.RoleBinding(),
        new()
        {
            Metadata = new ObjectMeta { Namespace = "default", Name = ApiServers },
            RoleRef = new RoleRef { ApiGroup = Group, Kind = "Role", Name = ApiServers },
            Subjects = [GroupOf(ClusterIdentities.Supervisors), GroupOf(UserInfo.NodesGroup)],
        },
        new()
        {
            Metadata = new ObjectMeta { Namespace = "kube-system", Name = VirtualAddress },
            RoleRef = new RoleRef { ApiGroup = Group, Kind = "Role", Name = VirtualAddress },
            Subjects = [GroupOf(ClusterIdentities.Supervisors)],
        },
    ];

    /// <summary>Whoever repairs an overloaded cluster does not wait for those who overload it.</summary>
    public static List<FlowSchema> FlowSchemas() =>
    [
        new()
        {
            Metadata = new ObjectMeta { Name = "trireme-administration" },
            Spec = new FlowSchemaSpec
            {
                PriorityLevelConfiguration = new PriorityLevelConfigurationReference { Name = "exempt" },
                MatchingPrecedence = 3,
                Rules =
                [
                    new PolicyRulesWithSubjects
                    {
                        Subjects = [FlowGroup(ClusterIdentities.Administrators), FlowGroup(ClusterIdentities.Supervisors)],
                        ResourceRules = [new ResourcePolicyRule { Verbs = ["*"], ApiGroups = ["*"], Resources = ["*"], Namespaces = ["*"], ClusterScope = true }],
                        NonResourceRules = [new NonResourcePolicyRule { Verbs = ["*"], NonResourceURLs = ["*"] }],
                    },
                ],
            },
        },
    ];

    private static ClusterRoleBinding Bind(string name, string role, params List<RbacSubject> subjects) => new()
    {
        Metadata = new ObjectMeta { Name = name },
        RoleRef = new RoleRef { ApiGroup = Group, Kind = "ClusterRole", Name = role },
        Subjects = subjects,
    };

    private static RbacSubject GroupOf(string name) => new() { ApiGroup = Group, Kind = "Group", Name = name };

    private static Api.Models.Flowcontrol.V1.Subject FlowGroup(string name) => new() { Kind = "Group", Group = new GroupSubject { Name = name } };
}
