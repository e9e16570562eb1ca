using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;

namespace Trireme.Cluster.Sections;

/// <summary>Reads and edits a ConfigMap in <c>kube-system</c> that users edit too.</summary>
internal static class SystemConfigMap
{
    public static async Task<Dictionary<string, string>> ReadAsync(
        IApiClient client,
        string name,
        CancellationToken stop
    ) => (await client.FindAsync<ConfigMap>(JoinMaterial.System, name, stop))?.Data ?? [];

    /// <summary>Sets some keys, and removes those with an empty value. The others stay.</summary>
    public static Task ChangeAsync(
        SectionContext context,
        string name,
        Dictionary<string, string> changes,
        CancellationToken stop
    ) =>
        ApiRetry.RunAsync(
            async token =>
            {
                var found = await context.Client.FindAsync<ConfigMap>(JoinMaterial.System, name, token);
                var map = found
                    ?? new ConfigMap
                    {
                        Metadata = new() { Namespace = JoinMaterial.System, Name = name },
                    };
                map.Data = (map.Data ?? [])
                    .Where(entry => !changes.ContainsKey(entry.Key))
                    .Concat(changes.Where(change => change.Value.Length > 0))
                    .ToDictionary();
                await (found is null ? context.Client.CreateAsync(map, token) : context.Client.UpdateAsync(map, token));
            },
            context.Time,
            stop
        );
}
