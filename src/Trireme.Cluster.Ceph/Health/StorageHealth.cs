using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Health;

/// <summary>Reads the published health report.</summary>
public static class StorageHealth
{
    /// <summary>The report, or null if storage is not enabled.</summary>
    public static async Task<StorageReport?> ReadAsync(
        IApiClient client,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var maps = await Task.WhenAll(
            FindAsync(client, cancellationToken),
            client.FindAsync<ConfigMap>(
                StorageRecords.Namespace,
                ReplicatedStorage.SettingsConfigMap,
                cancellationToken
            )
        );
        return maps is [null, null] ? null : StorageReport.Of(maps[0], time.GetUtcNow());
    }

    internal static Task<ConfigMap?> FindAsync(IApiClient client, CancellationToken cancellationToken) =>
        client.FindAsync<ConfigMap>(StorageRecords.Namespace, ReplicatedStorage.StatusConfigMap, cancellationToken);
}
