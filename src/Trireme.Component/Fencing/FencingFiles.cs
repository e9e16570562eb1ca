using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Trireme.Primitives;

namespace Trireme.Component.Fencing;

/// <summary>Keeps the fencing state in atomically replaced files. A damaged file reads as missing.</summary>
/// <param name="directory">Should be in memory, so that a full or hanging disk does not fence the node.</param>
/// <param name="bootId">Part of the file names, because deadlines mean nothing in another boot.</param>
public sealed class FencingFiles(string directory, string bootId) : IFencingState
{
    public FencingRequest? Request
    {
        get => Read("request", FencingJson.Default.FencingRequest);
        set => Write("request", value, FencingJson.Default.FencingRequest);
    }

    public FencingPermit? Permit
    {
        get => Read("permit", FencingJson.Default.FencingPermit);
        set => Write("permit", value, FencingJson.Default.FencingPermit);
    }

    public GuardStatus? Guard
    {
        get => Read("guard", FencingJson.Default.GuardStatus);
        set => Write("guard", value, FencingJson.Default.GuardStatus);
    }

    private string PathOf(string name) => Path.Combine(directory, $"fencing-{name}-{bootId}.json");

    private T? Read<T>(string name, JsonTypeInfo<T> type)
        where T : class
    {
        var path = PathOf(name);
        try
        {
            return File.Exists(path) ? JsonSerializer.Deserialize(File.ReadAllBytes(path), type) : null;
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException or JsonException)
        {
            return null;
        }
    }

    private void Write(string name, object? value, JsonTypeInfo type) =>
        AtomicFile.Write(PathOf(name), JsonSerializer.SerializeToUtf8Bytes(value, type), durable: false);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(FencingRequest))]
[JsonSerializable(typeof(FencingPermit))]
[JsonSerializable(typeof(GuardStatus))]
internal sealed partial class FencingJson : JsonSerializerContext;
