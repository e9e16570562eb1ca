using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Trireme.Cluster.Backups;

/// <summary>The records in a <see cref="SealedFolder"/>.</summary>
internal static class SealedJson
{
    public static async Task<T> ReadJsonAsync<T>(
        this SealedFolder folder,
        string name,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken
    )
    {
        using var buffer = new MemoryStream();
        return JsonSerializer.Deserialize((await folder.ReadAsync(name, buffer, cancellationToken)).Span, type)!;
    }

    /// <summary>Unlike a chunk, a record is read back: it is small, and shows whether the target keeps what it gets.</summary>
    public static async Task WriteJsonAsync<T>(
        this SealedFolder folder,
        string name,
        T value,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken
    )
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(value, type);
        using var scratch = new MemoryStream();
        await folder.WriteAsync(name, json, scratch, cancellationToken);
        try
        {
            await folder.ReadAsync(name, scratch, cancellationToken);
        }
        catch (BackupException error)
        {
            await folder.DeleteAsync(name, cancellationToken);
            throw new BackupException(
                $"{folder.PathOf(name)} was read back with other content than was written",
                error
            );
        }
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(BackupSet))]
[JsonSerializable(typeof(Damage))]
[JsonSerializable(typeof(BackupRecord))]
internal sealed partial class RecordJson : JsonSerializerContext;
