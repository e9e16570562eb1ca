using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Cluster.Members;

/// <summary>The Secrets that carry the cluster's identity and the nodes' assignments.</summary>
internal static class StorageSecrets
{
    public const string ClusterName = "trireme-storage-cluster";

    private const string Label = "trireme.dev/storage";
    private const string Key = "record.json";

    public static ListOptions All => new() { LabelSelector = Label };

    public static Task<Secret?> FindAsync(IApiClient client, string name, CancellationToken cancellationToken) =>
        client.FindAsync<Secret>(StorageRecords.Namespace, name, cancellationToken);

    public static async Task<Dictionary<string, Secret>> ListAsync(
        IApiClient client,
        CancellationToken cancellationToken
    )
    {
        var secrets = await client.ListAsync<Secret>(StorageRecords.Namespace, All, cancellationToken);
        return secrets.Items.ToDictionary(secret => secret.Metadata.Name!);
    }

    /// <summary>
    /// The content; null if it is missing or invalid, so that it is written again from the machines' state.
    /// </summary>
    public static T? Read<T>(Secret? secret, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return secret?.Data?.GetValueOrDefault(Key) is { } json ? JsonSerializer.Deserialize(json, type) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Writes a Secret, unless it has changed since it was <paramref name="seen"/>.</summary>
    public static Task<Secret> WriteAsync<T>(
        IApiClient client,
        string name,
        Secret? seen,
        T value,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken
    )
    {
        var secret = seen
            ?? new Secret
            {
                Metadata = new() { Namespace = StorageRecords.Namespace, Name = name },
            };
        (secret.Metadata.Labels ??= [])[Label] = "true";
        secret.Data = new() { [Key] = JsonSerializer.SerializeToUtf8Bytes(value, type) };
        return seen is null
            ? client.CreateAsync(secret, cancellationToken)
            : client.UpdateAsync(secret, cancellationToken);
    }
}
