using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Membership;

namespace Trireme.Cluster.Authorities;

/// <summary>Machines that hold a member of the store and are no nodes, as a server sees them.</summary>
/// <param name="directory">The server.</param>
/// <param name="config">Its configuration.</param>
/// <param name="time">Clock.</param>
public sealed class Witnesses(MachineDirectory directory, MachineConfig config, TimeProvider time)
{
    /// <summary>The names of those that have not applied a plan.</summary>
    public async Task<IReadOnlyList<string>> AwaitedAsync(AuthorityPlan plan, IEnumerable<Node> nodes, CancellationToken cancellationToken)
    {
        var members = await EtcdMembers.ListOwnAsync(directory, config, time, cancellationToken);
        var names = members.Where(m => m.IsStarted).Select(m => MemberName.MachineNameOf(m.Name)).Except(nodes.Select(n => n.Metadata.Name!)).ToList();
        if (names.Count == 0)
        {
            return [];
        }

        await using var store = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
        var reports = await Task.WhenAll(names.Select(name => WitnessKey.ReadReportAsync(store, name, cancellationToken)));
        return [.. names.Where((_, i) => reports[i].Revision != RotationProgress.ReportOf(plan))];
    }
}
