using Trireme.Chaos.Faults;
using Trireme.Client.LeaderElection;
using Trireme.Cluster.Reporting;

namespace Trireme.Chaos.Planning;

/// <summary>Turns the roles that a plan names into the machines that have them.</summary>
internal static class Victims
{
    /// <summary>All machines of a cluster, also witnesses, which are no nodes.</summary>
    public static IEnumerable<string> MachinesOf(ClusterStatus status) => status.Nodes.Select(n => n.Name).Union(status.Members.Select(m => m.Machine));

    /// <param name="step">What is to be done.</param>
    /// <param name="status">The cluster now.</param>
    /// <param name="holder">Who answers at the virtual address; null when that is not known.</param>
    /// <param name="dice">Chooses among equals.</param>
    /// <returns>None where the cluster has no nodes.</returns>
    public static IReadOnlyList<string> Of(Step step, ClusterStatus status, string? holder, Random dice)
    {
        if (step.Machines.Count > 0)
        {
            return step.Machines;
        }

        var nodes = status.Nodes.Where(n => n.Ready).ToArray();
        dice.Shuffle(nodes);

        // A managed control plane shows no servers.
        var servers = nodes.Any(n => n.Server) ? [.. nodes.Where(n => n.Server)] : nodes;
        var candidates = step.Aim == Aim.AnyNode ? nodes : servers;
        if ((candidates.FirstOrDefault(n => Has(n.Name)) ?? candidates.FirstOrDefault()) is not { } first)
        {
            return [];
        }

        var others = step.Spread switch
        {
            Spread.Zone => nodes.Where(n => n.Zone.Length > 0 && n.Zone == first.Zone),
            Spread.Majority => servers.OrderByDescending(n => n == first).ThenBy(n => n.StandsBy).Take((Voters(status).Count / 2) + 1),
            Spread.All => candidates,
            _ => [],
        };
        return [.. others.Prepend(first).Select(n => n.Name).Distinct()];

        bool Has(string machine) => step.Aim switch
        {
            Aim.StoreLeader => status.Members.Any(m => m.Leader && m.Machine == machine),
            Aim.StoreFollower => status.Members.Any(m => !m.Leader && m.Machine == machine),
            Aim.ControllerManager => Leads("kube-controller-manager", machine),
            Aim.Scheduler => Leads("kube-scheduler", machine),
            Aim.VirtualAddress => machine == holder,
            _ => true,
        };

        bool Leads(string component, string machine) => status.Leaders.Any(l => l.Component == component && LeaderElectionOptions.HostOf(l.Holder) == machine);
    }

    /// <summary>Whether those that are not hit are no majority.</summary>
    public static bool AreTooMany(IEnumerable<string> machines, ClusterStatus status) => Voters(status) is var voters && voters.Except(machines).Count() <= voters.Count / 2;

    // Where the store cannot be asked, each server is taken to have a member.
    private static List<string> Voters(ClusterStatus status) =>
        status.Members.Count > 0 ? [.. status.Members.Where(m => !m.Learner).Select(m => m.Machine)]
        : [.. status.Nodes.Where(n => n.Server || !status.Nodes.Any(other => other.Server)).Select(n => n.Name)];
}
