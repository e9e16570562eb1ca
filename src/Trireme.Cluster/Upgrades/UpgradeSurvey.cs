using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Upgrades;

/// <summary>Puts together what is known of each machine from three sides: its Node, its store member, its API server.</summary>
internal static class UpgradeSurvey
{
    /// <param name="nodes">All Nodes.</param>
    /// <param name="members">All members of the store.</param>
    /// <param name="isReady">Whether the API server at an address is ready.</param>
    public static IReadOnlyList<UpgradeMachine> Of(IEnumerable<Node> nodes, IReadOnlyList<EtcdMember> members, Func<IPAddress, bool> isReady) => [.. nodes.Select(node =>
    {
        var isServer = node.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) == true;
        var member = members.FirstOrDefault(m => m.Describe() == node.Metadata.Name);
        var address = node.Status?.Addresses?.FirstOrDefault(a => a.Type == "InternalIP")?.Address;
        return new UpgradeMachine(node.Metadata.Name!, isServer, UpgradeOrders.ReportOf(node))
        {
            LeadsStore = member?.Status?.IsLeader == true,
            Trouble = node.Status?.Conditions?.Any(c => c is { Type: "Ready", Status: "True" }) != true ? "its node is not ready"
                : !isServer ? null
                : member is not { IsHealthy: true } && MemberlessServer.WordOf(node) is null ? "its store member does not answer"
                : !IPAddress.TryParse(address, out var server) || !isReady(server) ? "its API server is not ready"
                : null,
        };
    }).OrderBy(m => m.Name, StringComparer.Ordinal)];

    /// <summary>Machines that hold a member of the store and are no Nodes: nobody upgrades them from afar.</summary>
    public static IEnumerable<string> Witnesses(IReadOnlyList<UpgradeMachine> machines, IReadOnlyList<EtcdMember> members) =>
        members.Select(m => m.Describe()).Where(name => machines.All(m => m.Name != name));
}
