using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Packaging;
using Trireme.Storage;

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
        var report = UpgradeOrders.ReportOf(node);
        return new UpgradeMachine(node.Metadata.Name!, isServer, report)
        {
            Architecture = report?.Architecture ?? CpuArchitecture.Parse(node.Status?.NodeInfo?.Architecture),
            LeadsStore = member?.Status?.IsLeader == true,
            Trouble = !node.IsUp() ? "its node is not ready"
                : !isServer ? null
                : member is not { IsHealthy: true } && MemberlessServer.WordOf(node) is null ? "its etcd member is not responding"
                : node.InternalAddress() is not { } server || !isReady(server) ? "its API server is not ready"
                : null,
        };
    }).OrderBy(m => m.Name, StringComparer.Ordinal)];

    /// <summary>Adds the machines that hold a member of the store and are no Nodes.</summary>
    /// <param name="machines">Those that are.</param>
    /// <param name="members">All members of the store.</param>
    /// <param name="store">Where witnesses speak; null when the store is external.</param>
    /// <param name="target">A witness for whose architecture this has no binary is not heard, and so skipped.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    public static async Task<IReadOnlyList<UpgradeMachine>> WithWitnessesAsync(
        this IReadOnlyList<UpgradeMachine> machines, IReadOnlyList<EtcdMember> members, IRevisionedStore? store, UpgradeTarget target, CancellationToken cancellationToken)
    {
        var all = machines.ToList();
        foreach (var member in members.Where(member => machines.All(m => m.Name != member.Describe())))
        {
            var report = store is null ? null : await ReadWitnessAsync(store, member, target, cancellationToken);
            all.Add(new UpgradeMachine(member.Describe(), false, report)
            {
                IsWitness = true,
                Architecture = report?.Architecture,
                Trouble = member.IsHealthy ? null : "its etcd member is not responding",
            });
        }

        return all;
    }

    /// <summary>The architectures for which witnesses get a copy of an order.</summary>
    public static IEnumerable<string> ArchitecturesOf(UpgradeTarget target) =>
        target.Builds?.Keys.Intersect(CpuArchitecture.All) ?? [CpuArchitecture.This];

    private static async Task<ProgramReport?> ReadWitnessAsync(IRevisionedStore store, EtcdMember member, UpgradeTarget target, CancellationToken cancellationToken)
    {
        foreach (var architecture in ArchitecturesOf(target))
        {
            var text = await RolloutTopic.UpgradeOf(architecture).ReadWitnessAsync(store, member.Name, cancellationToken);
            if (UpgradeOrders.Parse(text, UpgradeJson.Default.ProgramReport) is { } report)
            {
                return report with { Architecture = architecture };
            }
        }

        return null;
    }
}
