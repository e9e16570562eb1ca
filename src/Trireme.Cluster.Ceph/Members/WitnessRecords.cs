using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Cluster.Members;

/// <summary>A witness's report, and the public key for which its assignment is to be encrypted.</summary>
internal sealed record WitnessNote(NodeReport Report, byte[] Recipient);

/// <summary>A witness's last report, and whether it answers.</summary>
internal sealed record WitnessRecord(string Name, NodeReport Report, bool IsReady)
{
    /// <summary>Whether it gives a valid answer on the port on which the sides would report a split.</summary>
    public bool Arbitrates { get; init; }
}

/// <summary>The ConfigMap that stands in for the Nodes which witnesses do not have.</summary>
internal static class WitnessRecords
{
    private const string Key = "witnesses.json";

    /// <summary>The witnesses, without any whose name or address one of these nodes has taken.</summary>
    public static async Task<List<StorageNode>> ReadAsync(
        IApiClient client,
        IReadOnlyList<StorageNode> nodes,
        CancellationToken cancellationToken
    ) =>
        [
            .. from witness in Parse(await FindAsync(client, cancellationToken))
            where !nodes.Any(node => node.Name == witness.Name || node.Report?.Address == witness.Report.Address)
            select StorageNode.OfWitness(witness.Name, witness.IsReady, witness.Report) with
            {
                Arbitrates = witness.Arbitrates,
            },
        ];

    /// <summary>Whether the leader has looked for witnesses, so that finding none means that there is none.</summary>
    public static async Task<bool> IsPublishedAsync(IApiClient client, CancellationToken cancellationToken) =>
        await FindAsync(client, cancellationToken) is not null;

    /// <summary>Without running agents, the records would become outdated.</summary>
    public static async Task DeleteAsync(IApiClient client, CancellationToken cancellationToken)
    {
        if (await IsPublishedAsync(client, cancellationToken))
        {
            await client.DeleteAsync<ConfigMap>(
                StorageRecords.Namespace,
                ReplicatedStorage.WitnessesConfigMap,
                null,
                cancellationToken
            );
        }
    }

    public static async Task WriteAsync(
        IApiClient client,
        WitnessRecord[] witnesses,
        CancellationToken cancellationToken
    )
    {
        var json = JsonSerializer.Serialize(witnesses, MembersJson.Default.WitnessRecordArray);
        var stored = await FindAsync(client, cancellationToken);
        if (stored?.Data?.GetValueOrDefault(Key) == json)
        {
            return;
        }

        var map = stored
            ?? new ConfigMap
            {
                Metadata = new() { Namespace = StorageRecords.Namespace, Name = ReplicatedStorage.WitnessesConfigMap },
            };
        map.Data = new() { [Key] = json };
        await (
            stored is null ? client.CreateAsync(map, cancellationToken) : client.UpdateAsync(map, cancellationToken)
        );
    }

    private static Task<ConfigMap?> FindAsync(IApiClient client, CancellationToken cancellationToken) =>
        client.FindAsync<ConfigMap>(StorageRecords.Namespace, ReplicatedStorage.WitnessesConfigMap, cancellationToken);

    // A damaged one is written again within seconds.
    private static IEnumerable<WitnessRecord> Parse(ConfigMap? map)
    {
        try
        {
            var json = map?.Data?.GetValueOrDefault(Key) ?? "[]";
            var witnesses = JsonSerializer.Deserialize(json, MembersJson.Default.WitnessRecordArray) ?? [];
            return witnesses.Where(witness => StorageRecords.IsValid(witness?.Report));
        }
        catch (JsonException)
        {
            return [];
        }
    }
}
