using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Turns;

/// <summary>A machine as a rollout sees it. A witness has no Node, and a worker no etcd member.</summary>
internal sealed record TurnMachine(string Name, Node? Node, EtcdMember? Member)
{
    public bool IsServer { get; init; }

    /// <summary>Why it is unhealthy; null if it is healthy.</summary>
    public string? Trouble { get; init; }

    public TurnReport? Report { get; init; }

    public bool IsVoter => Member is { IsLearner: false };

    public bool IsLeader => Member?.Status?.IsLeader == true;

    /// <summary>All machines by name, without the reports of witnesses.</summary>
    public static List<TurnMachine> Survey(
        IReadOnlyList<Node> nodes,
        IReadOnlyList<EtcdMember> members,
        Func<IPAddress, bool> isApiReady
    )
    {
        var byName = nodes.ToDictionary(node => node.Metadata.Name!);
        var withNodes = UpgradeSurvey
            .Of(nodes, members, isApiReady)
            .Select(m => new TurnMachine(m.Name, byName[m.Name], members.FirstOrDefault(e => e.Describe() == m.Name))
            {
                IsServer = m.IsServer,
                Trouble = m.Trouble,
                Report = TurnReport.Of(byName[m.Name]),
            });
        var witnesses = members
            .Where(member => member.IsStarted && !byName.ContainsKey(member.Describe()))
            .Select(member => new TurnMachine(member.Describe(), null, member)
            {
                Trouble = member.IsHealthy ? null : "its etcd member is not responding",
            });
        return [.. withNodes.Concat(witnesses).OrderBy(machine => machine.Name, StringComparer.Ordinal)];
    }
}
