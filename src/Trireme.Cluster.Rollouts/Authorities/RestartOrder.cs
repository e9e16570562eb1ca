using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Cluster.Authorities;

/// <summary>The order of etcd restarts in a CA rotation: witnesses first, then servers by name.</summary>
/// <remarks>The disruption gate would be enough, but machines of release 0.2.0 know only this order.</remarks>
internal sealed class RestartOrder(string server, IApiClient client, Witnesses witnesses)
{
    public async Task<bool> IsTurnAsync(AuthorityPlan plan, CancellationToken cancellationToken)
    {
        var nodes = (await client.Confirmed().ListAsync<Node>(null, null, cancellationToken)).Items;
        var servers = nodes.Where(node => node.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) == true);
        return RotationProgress.Awaited(plan, servers) is not [var first, ..]
            || (first == server && (await witnesses.AwaitedAsync(plan, nodes, cancellationToken)).Count == 0);
    }
}
