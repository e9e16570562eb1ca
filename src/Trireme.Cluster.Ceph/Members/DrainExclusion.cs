using System.Globalization;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Members;

/// <summary>Adds a <see cref="DrainHold"/> to a gate. Each action must then check for cordoned nodes.</summary>
internal sealed class DrainExclusion(IApiClient client, StorageGate gate, TimeProvider time)
{
    // Ceph's maps and statistics lag a stopped daemon.
    private static readonly TimeSpan s_reportLag = TimeSpan.FromSeconds(10);

    public Task<string?> RunAsync(
        string node,
        string cause,
        bool isAutomatic,
        Func<CancellationToken, Task> action,
        CancellationToken cancellationToken
    )
    {
        return gate(node, cause, isAutomatic, RunHeldAsync, cancellationToken);

        // A failed action may still take effect, so its hold is left to expire.
        async Task RunHeldAsync(CancellationToken token)
        {
            await HoldAsync(DrainHold.MaxDuration, token);
            await action(token);
            await HoldAsync(s_reportLag, token);
        }
    }

    private async Task HoldAsync(TimeSpan duration, CancellationToken cancellationToken)
    {
        var until = time.GetUtcNow() + duration;
        var patch = new ApiObject();
        patch.GetOrAddObject("data").Set(DrainHold.Key, until.ToString("O", CultureInfo.InvariantCulture));
        try
        {
            await client.PatchAsync<ConfigMap>(
                StorageRecords.Namespace,
                ReplicatedStorage.StatusConfigMap,
                Patch.Merge(patch.ToUtf8()),
                null,
                cancellationToken
            );
        }
        catch (ApiException e) when (e.IsNotFound)
        {
            // Drains are only checked once there is a report.
        }
    }
}
