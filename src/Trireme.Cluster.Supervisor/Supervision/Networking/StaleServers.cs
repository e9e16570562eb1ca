using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Balancing;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>Finds remembered API server addresses that no server has any more.</summary>
/// <remarks>A server that is only down keeps its Node, and so stays remembered.</remarks>
internal static class StaleServers
{
    /// <summary>Asks the API, if some address is unreachable while another is ready.</summary>
    public static async Task<IReadOnlyList<IPAddress>> FindAsync(
        BackendPool pool,
        IApiClient client,
        CancellationToken cancellationToken
    )
    {
        var (ready, unreachable) = (With(BackendHealth.Ready), With(BackendHealth.Unreachable));
        if (ready.Count == 0 || unreachable.Count == 0)
        {
            return [];
        }

        var servers = new ListOptions { LabelSelector = WellKnownLabels.ControlPlane };
        return Among(
            unreachable,
            ready,
            (await client.Confirmed().ListAsync<Node>(null, servers, cancellationToken)).Items
        );

        List<IPAddress> With(BackendHealth health) =>
            [.. pool.Backends.Where(b => b.Health == health).Select(b => b.Address.Address)];
    }

    /// <summary>The unreachable addresses that no Node has. Nodes that miss a ready server are not believed.</summary>
    internal static IReadOnlyList<IPAddress> Among(
        IEnumerable<IPAddress> unreachable,
        IEnumerable<IPAddress> ready,
        IEnumerable<Node> servers
    )
    {
        var inUse = servers.SelectMany(n => n.Status?.Addresses ?? []).Select(a => a.Address).ToHashSet();
        return ready.All(a => inUse.Contains(a.ToString()))
            ? [.. unreachable.Where(a => !inUse.Contains(a.ToString()))]
            : [];
    }
}
