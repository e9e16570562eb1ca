using System.Net;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;

namespace Trireme.Cluster.Settings;

/// <summary>A Secret that holds a <see cref="SettingsRecord"/>.</summary>
internal sealed class SettingsSecret(IApiClient client, string name)
{
    private const string DataKey = "settings.json";

    /// <summary>The original, which only administrators can read.</summary>
    public static SettingsSecret OfServers(IApiClient client) => new(client, "trireme-settings");

    /// <summary>A copy without the servers' settings, for nodes and joining machines.</summary>
    public static SettingsSecret OfNodes(IApiClient client) => new(client, JoinMaterial.NodeSettingsName);

    public async Task<SettingsRecord?> ReadAsync(CancellationToken cancellationToken) =>
        Parse(await FindAsync(cancellationToken));

    /// <summary>Reads, changes and writes the record, and starts over after a conflict.</summary>
    public async Task<SettingsRecord> UpdateAsync(
        Func<SettingsRecord?, Task<SettingsRecord>> change,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var found = await FindAsync(cancellationToken);
            var before = Parse(found);
            var after = await change(before);
            if (after.ToJson() == before?.ToJson())
            {
                return after;
            }

            var secret = found
                ?? new Secret
                {
                    Metadata = new() { Namespace = JoinMaterial.System, Name = name },
                };
            secret.Data = new Dictionary<string, byte[]> { [DataKey] = Encoding.UTF8.GetBytes(after.ToJson()) };
            try
            {
                await (
                    found is null
                        ? client.CreateAsync(secret, cancellationToken)
                        : client.UpdateAsync(secret, cancellationToken)
                );
                return after;
            }
            catch (ApiException e) when (e.Code == HttpStatusCode.Conflict)
            {
                // Another server wrote first.
            }
        }
    }

    /// <summary>Waits for a change, for five minutes at most. Polling a Secret would fill the audit log.</summary>
    public async Task WaitForChangeAsync(SettingsRecord? known, CancellationToken cancellationToken)
    {
        var options = new ListOptions { FieldSelector = $"metadata.name={name}" };
        var list = await client.Confirmed().ListAsync<Secret>(JoinMaterial.System, options, cancellationToken);
        if (Parse(list.Items.FirstOrDefault())?.ToJson() != known?.ToJson())
        {
            return;
        }

        options = options with { ResourceVersion = list.Metadata?.ResourceVersion, TimeoutSeconds = 300 };
        await foreach (var change in client.WatchAsync<Secret>(JoinMaterial.System, options, cancellationToken))
        {
            if (change.Type != WatchEventType.Bookmark)
            {
                return;
            }
        }
    }

    private Task<Secret?> FindAsync(CancellationToken cancellationToken) =>
        client.Confirmed().FindAsync<Secret>(JoinMaterial.System, name, cancellationToken);

    private SettingsRecord? Parse(Secret? secret) =>
        secret?.Data?.GetValueOrDefault(DataKey) is { } json
            ? SettingsJson.Parse(
                Encoding.UTF8.GetString(json),
                SettingsJson.Default.SettingsRecord,
                $"Secret {JoinMaterial.System}/{name}"
            )
            : null;
}
