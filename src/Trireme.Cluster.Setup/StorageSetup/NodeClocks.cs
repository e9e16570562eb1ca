using Trireme.Api.Models.Coordination.V1;
using Trireme.Client;
using Trireme.Cluster.Clocks;

namespace Trireme.Cluster.StorageSetup;

/// <summary>The two nodes whose clocks differ most.</summary>
internal sealed record ClockSkew(string Ahead, string Behind, TimeSpan Difference)
{
    public string Message =>
        $"the clock of {Ahead} is {Difference.TotalSeconds:0} s ahead of {Behind}'s, and Ceph tolerates one: "
        + "synchronize them, for example with 'timedatectl set-ntp true'";
}

/// <summary>Compares the nodes' clocks through the times that their kubelets write into their Leases.</summary>
internal sealed class NodeClocks(IApiClient client, TimeProvider time)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(200);

    // Five renewals, of which at least one should be prompt even on a busy machine.
    private static readonly TimeSpan s_longestWait = TimeSpan.FromSeconds(20);

    /// <summary>Finds the largest difference, if it is too large for Ceph.</summary>
    public async Task<ClockSkew?> FindSkewAsync(
        IReadOnlyList<string> nodes,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        var started = time.GetTimestamp();
        var first = await ReadAsync(nodes, cancellationToken);

        // A renewal is always seen late, so the largest offset is the closest to the truth.
        Dictionary<string, TimeSpan> offsets = [];
        while (time.GetElapsedTime(started) < (timeout < s_longestWait ? timeout : s_longestWait))
        {
            if (offsets.Count == first.Count && SkewOf(offsets) is null)
            {
                return null;
            }

            await Task.Delay(s_interval, time, cancellationToken);
            foreach (var (node, renewedAt) in await ReadAsync([.. first.Keys], cancellationToken))
            {
                var offset = renewedAt - time.GetUtcNow();
                if (renewedAt != first[node] && offset > offsets.GetValueOrDefault(node, TimeSpan.MinValue))
                {
                    offsets[node] = offset;
                }
            }
        }

        return SkewOf(offsets);
    }

    private static ClockSkew? SkewOf(Dictionary<string, TimeSpan> offsets) =>
        offsets.OrderBy(node => node.Value).ToList() is [var behind, .., var ahead]
        && ahead.Value - behind.Value is var skew
        && skew > ClockHold.MaxSkew
            ? new(ahead.Key, behind.Key, skew)
            : null;

    private async Task<Dictionary<string, DateTimeOffset>> ReadAsync(
        IReadOnlyList<string> nodes,
        CancellationToken cancellationToken
    ) =>
        (await client.ListAsync<Lease>("kube-node-lease", null, cancellationToken))
            .Items.Where(lease => nodes.Contains(lease.Metadata.Name) && lease.Spec?.RenewTime is not null)
            .ToDictionary(lease => lease.Metadata.Name!, lease => lease.Spec!.RenewTime!.Value);
}
