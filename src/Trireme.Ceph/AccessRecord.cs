using System.Text.Json.Serialization;

namespace Trireme.Ceph;

/// <summary>A Ceph client that may have a volume open.</summary>
/// <param name="Node">The node that registered it.</param>
/// <param name="Address">IP:PORT/NONCE.</param>
/// <param name="Revoked">Whether it is to be blocklisted. This is never undone.</param>
/// <param name="IsReadOnly">Whether it opened the volume only for reading.</param>
public sealed record VolumeClient(string Node, string Address, bool Revoked, bool IsReadOnly = false);

/// <summary>Who may use a volume.</summary>
/// <param name="Version">Grows with every write, so that a stale compare-and-swap always fails.</param>
/// <param name="Nodes">The nodes that may register clients.</param>
/// <param name="Clients">Every client that is neither closed nor known to be refused by the OSDs.</param>
public sealed record AccessRecord(long Version, IReadOnlyList<string> Nodes, IReadOnlyList<VolumeClient> Clients)
{
    internal AccessRecord Revoke(Func<VolumeClient, bool> matches) =>
        this with
        {
            Clients = [.. Clients.Select(client => matches(client) ? client with { Revoked = true } : client)],
        };

    internal AccessRecord Without(Func<VolumeClient, bool> matches) =>
        this with
        {
            Clients = [.. Clients.Where(client => !matches(client))],
        };
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(AccessRecord))]
internal sealed partial class AccessRecordJson : JsonSerializerContext;
