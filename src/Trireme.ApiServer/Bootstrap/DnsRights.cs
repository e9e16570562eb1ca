using Trireme.Api.Corefiles;
using Trireme.Api.Models.Rbac.V1;
using Trireme.ApiServer.Requests;
using Trireme.Component.Certificates;

namespace Trireme.ApiServer.Bootstrap;

/// <summary>Lets the DNS replicas, and node-local DNS in each proxy, read the DNS settings.</summary>
internal static class DnsRights
{
    private const string Group = "rbac.authorization.k8s.io";
    private const string Name = "trireme:dns-settings";

    public static Role Role() =>
        new()
        {
            Metadata = new() { Namespace = DnsSettings.Namespace, Name = Name },
            Rules =
            [
                new()
                {
                    ApiGroups = [""],
                    Resources = ["configmaps"],
                    ResourceNames = [.. DnsSettings.ConfigMaps],
                    Verbs = ["list", "watch"],
                },
            ],
        };

    public static RoleBinding RoleBinding() =>
        new()
        {
            Metadata = new() { Namespace = DnsSettings.Namespace, Name = Name },
            RoleRef = new()
            {
                ApiGroup = Group,
                Kind = "Role",
                Name = Name,
            },
            Subjects =
            [
                new()
                {
                    Kind = "ServiceAccount",
                    Namespace = DnsSettings.Namespace,
                    Name = "coredns",
                },
                new()
                {
                    ApiGroup = Group,
                    Kind = "User",
                    Name = ClusterIdentities.Proxy,
                },
                new()
                {
                    ApiGroup = Group,
                    Kind = "Group",
                    Name = UserInfo.NodesGroup,
                },
            ],
        };
}
