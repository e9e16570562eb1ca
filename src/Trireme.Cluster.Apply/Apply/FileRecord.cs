using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Primitives;

namespace Trireme.Cluster.Apply;

/// <summary>What a cluster remembers of the file that was last applied to it.</summary>
/// <param name="Name">The file's <c>name</c>. A file with another name owns nothing yet.</param>
/// <param name="Keys">The keys that it set, each with a digest of its value.</param>
/// <param name="Access">See <see cref="ClusterFile.Access"/>.</param>
internal sealed record FileRecord(string Name, Dictionary<string, string> Keys, Dictionary<string, string> Access)
{
    // A Secret, because a digest can give away a weak password.
    private const string SecretName = "trireme-cluster-file";
    private const string DataKey = "record.json";

    /// <exception cref="ConfigurationException">It is damaged.</exception>
    public static async Task<FileRecord?> ReadAsync(IApiClient client, CancellationToken stop)
    {
        if ((await client.FindAsync<Secret>(JoinMaterial.System, SecretName, stop))?.Data is not { } data)
        {
            return null;
        }

        try
        {
            var record = JsonSerializer.Deserialize(data.GetValueOrDefault(DataKey), AgentJson.Default.FileRecord);
            return record is { Name: not null, Keys: not null, Access: not null } ? record : throw new JsonException();
        }
        catch (JsonException)
        {
            throw new ConfigurationException(
                $"Secret {JoinMaterial.System}/{SecretName} is damaged: delete it, and the next apply recreates it"
            );
        }
    }

    public async Task WriteAsync(IApiClient client, CancellationToken stop)
    {
        var found = await client.FindAsync<Secret>(JoinMaterial.System, SecretName, stop);
        var secret = found
            ?? new Secret
            {
                Metadata = new() { Namespace = JoinMaterial.System, Name = SecretName },
            };
        var json = JsonSerializer.SerializeToUtf8Bytes(this, AgentJson.Default.FileRecord);
        if (secret.Data?.GetValueOrDefault(DataKey)?.SequenceEqual(json) != true)
        {
            secret.Data = new Dictionary<string, byte[]> { [DataKey] = json };
            await (found is null ? client.CreateAsync(secret, stop) : client.UpdateAsync(secret, stop));
        }
    }
}
