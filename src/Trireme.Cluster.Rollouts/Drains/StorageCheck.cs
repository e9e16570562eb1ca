using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Joining;

namespace Trireme.Cluster.Drains;

/// <summary>Asks Ceph's health report about a node. Evictions do too, but a node may have no pod to evict.</summary>
internal sealed class StorageCheck(IApiClient client, TimeProvider time)
{
    /// <summary>Why the node must not stop now; null if it may. Cordoned nodes may stop at any moment.</summary>
    public async Task<string?> WhyNeededAsync(
        string node,
        IEnumerable<string> cordoned,
        CancellationToken cancellationToken
    )
    {
        if (await ReadAsync(cancellationToken) is not var (status, report))
        {
            return null;
        }

        var impact = report.ImpactOfLosing([node]);
        if (impact is not null || !report.Nodes().Contains(node))
        {
            return impact;
        }

        var others = report.Nodes().Intersect(cordoned).Except([node]).ToList();
        if (report.ImpactOfLosing([node, .. others]) is { } joint)
        {
            return $"uncordon {string.Join(", ", others)} first, because if they all stop, {joint}";
        }

        return DrainHold.IsActive(status, report) ? "a Ceph daemon is being restarted or removed" : null;
    }

    /// <inheritdoc cref="DrainPlan.StorageCopies"/>
    public async Task<int?> CountCopiesAsync(string node, CancellationToken cancellationToken) =>
        await ReadAsync(cancellationToken) is var (_, report) && report.Nodes().Contains(node)
            ? report.Copies ?? 0
            : null;

    /// <summary>What is missing until a report made after <paramref name="since"/> shows the node back.</summary>
    public async Task<string?> FindUnrecoveredAsync(
        string node,
        int copies,
        DateTimeOffset? since,
        CancellationToken cancellationToken
    )
    {
        if (await ReadAsync(cancellationToken) is not var (_, report))
        {
            return null;
        }

        var isBack =
            report.Error is null
            && (report.Copies ?? 0) >= copies
            && !report.Monitors.Any(monitor => monitor.Node == node && !monitor.InQuorum);
        if (!isBack)
        {
            return $"replicated storage is {report.Summary}";
        }

        return report.Time <= since ? "Ceph has not reported since the reboot" : null;
    }

    private async Task<(ConfigMap Status, StorageReport Report)?> ReadAsync(CancellationToken cancellationToken)
    {
        var status = await client.FindAsync<ConfigMap>(
            JoinMaterial.System,
            ReplicatedStorage.StatusConfigMap,
            cancellationToken
        );
        return status is null ? null : (status, StorageReport.Of(status, time.GetUtcNow()));
    }
}
