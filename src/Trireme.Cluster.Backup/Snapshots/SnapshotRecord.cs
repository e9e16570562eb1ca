using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Manifests;

namespace Trireme.Cluster.Snapshots;

/// <summary>What the cluster itself knows of its snapshots, so that any server can say when the next one is due: the content of ConfigMap <c>kube-system/trireme-snapshots</c>.</summary>
public sealed record SnapshotRecord
{
    private const string MapName = "trireme-snapshots";
    private const string Key = "last";

    /// <summary>Name of the last snapshot.</summary>
    public required string Name { get; init; }

    /// <summary>When it was taken.</summary>
    public required DateTimeOffset Taken { get; init; }

    /// <summary>Machine that took it.</summary>
    public required string Machine { get; init; }

    /// <summary>Where it is; a directory is that machine's.</summary>
    public required string Place { get; init; }

    /// <summary>Set if it is only on that machine because the configured target failed; says why.</summary>
    public string? Warning { get; init; }

    /// <summary>Size of the store's database.</summary>
    public required long DatabaseBytes { get; init; }

    /// <summary>When a snapshot was last proved by restoring it; null for never.</summary>
    public DateTimeOffset? Proved { get; init; }

    /// <summary>How long it took then until the restored store served, in seconds.</summary>
    public double? ProofSeconds { get; init; }

    /// <summary>The last snapshot that is proven to be at a snapshotTarget; null if there is none.</summary>
    public TargetSnapshot? AtTarget { get; init; }

    /// <summary>The snapshotTarget for which this one was meant; empty for none, and null from earlier releases.</summary>
    public string? Target { get; init; }

    /// <summary>Reads it; null when no snapshot was taken yet.</summary>
    public static async Task<SnapshotRecord?> ReadAsync(IApiClient client, CancellationToken cancellationToken)
    {
        var map = await client.FindAsync<ConfigMap>(JoinMaterial.System, MapName, cancellationToken);
        try
        {
            return map?.Data?.GetValueOrDefault(Key) is { } text ? JsonSerializer.Deserialize(text, SnapshotRecordJson.Default.SnapshotRecord) : null;
        }
        catch (JsonException)
        {
            return null; // somebody's work: the next snapshot replaces it
        }
    }

    /// <summary>Writes it.</summary>
    public Task WriteAsync(IApiClient client, CancellationToken cancellationToken) => Manifest.Of(new ConfigMap
    {
        Metadata = new ObjectMeta { Name = MapName, Namespace = JoinMaterial.System },
        Data = new Dictionary<string, string> { [Key] = JsonSerializer.Serialize(this, SnapshotRecordJson.Default.SnapshotRecord) },
    }).ApplyAsync(client, cancellationToken);
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(SnapshotRecord))]
internal sealed partial class SnapshotRecordJson : JsonSerializerContext;
