using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Recovery;

internal enum RecoveryStage
{
    /// <summary>The objects of the former machines are being removed.</summary>
    Cleaning,
    Filling,
    Finished,
}

/// <summary>A workload that was serving when the snapshot was taken.</summary>
internal sealed record FormerWorkload(string Kind, string Namespace, string Name, int Ready);

/// <summary>What users had set on a node. A taint is its key, value and effect.</summary>
internal sealed record FormerNode(string Name, Dictionary<string, string> Labels, List<string[]> Taints);

/// <summary>How far the restore of a site has come: ConfigMap <c>kube-system/trireme-site-restore</c>.</summary>
/// <param name="Site">The new site. The record of an earlier one comes along with its snapshot.</param>
/// <param name="Snapshot">The one that was restored.</param>
/// <param name="AsOf">See <see cref="Backups.SavedCluster.AsOf"/>.</param>
/// <param name="Workloads">What must serve in the end.</param>
/// <param name="Nodes">The former nodes.</param>
internal sealed record RecoveryRecord(
    string Site,
    string Snapshot,
    DateTimeOffset? AsOf,
    List<FormerWorkload> Workloads,
    List<FormerNode> Nodes
)
{
    private const string Name = BackupSite.RestoreRecord;
    private const string Key = "record.json";

    public RecoveryStage Stage { get; init; }

    /// <summary>The successor of each former node. It is kept, so that a repeated run places volumes alike.</summary>
    public Dictionary<string, string>? Successors { get; init; }

    /// <summary>Null unless this site was restored.</summary>
    public static async Task<RecoveryRecord?> ReadAsync(
        IApiClient client,
        MachineDirectory directory,
        CancellationToken stop
    )
    {
        var map = await client.Confirmed().FindAsync<ConfigMap>(JoinMaterial.System, Name, stop);
        var record = map?.Data?.GetValueOrDefault(Key) is { } json
            ? ConfigurationException.Reading($"ConfigMap {Name}", () =>
                JsonSerializer.Deserialize(json, RecoveryJson.Default.RecoveryRecord)
            )
            : null;
        return record?.Site == BackupSite.Of(directory).Id ? record : null;
    }

    public async Task<RecoveryRecord> WriteAsync(IApiClient client, CancellationToken stop)
    {
        var map = new ConfigMap
        {
            Metadata = new() { Namespace = JoinMaterial.System, Name = Name },
            Data = new()
            {
                [Key] = JsonSerializer.Serialize(this, RecoveryJson.Default.RecoveryRecord),
                [BackupSite.UnfinishedKey] = Stage == RecoveryStage.Finished ? "none" : Site,
            },
        };
        await Manifest.Of(map).ApplyAsync(client, stop);
        return this;
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UseStringEnumConverter = true,
    RespectNullableAnnotations = true
)]
[JsonSerializable(typeof(RecoveryRecord))]
internal sealed partial class RecoveryJson : JsonSerializerContext;
