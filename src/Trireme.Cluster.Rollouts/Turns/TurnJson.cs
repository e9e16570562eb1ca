using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Trireme.Cluster.Turns;

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(RolloutRecord))]
[JsonSerializable(typeof(TurnReport))]
[JsonSerializable(typeof(LocalTurn))]
internal sealed partial class TurnJson : JsonSerializerContext
{
    /// <summary>Returns null for damaged input: nobody acts on it, and the next write replaces it.</summary>
    public static T? TryRead<T>(string? json, JsonTypeInfo<T> type)
        where T : class
    {
        try
        {
            return json is null ? null : JsonSerializer.Deserialize(json, type);
        }
        catch (JsonException)
        {
            return null;
        }
    }
}
