using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Trireme.Kubelet.Images.Mirror;

/// <summary>A node's statement that one of its pods runs an image name with a digest.</summary>
internal sealed record ImageRecord
{
    /// <summary>How long a record and its copy outlast their last renewal.</summary>
    public static TimeSpan Lifetime { get; } = TimeSpan.FromHours(24);

    public static TimeSpan RenewalPeriod { get; } = TimeSpan.FromHours(1);

    public required string Node { get; init; }

    /// <summary>The full name, with the pod's tag or digest.</summary>
    public required string Image { get; init; }

    /// <summary>The manifest or index that the name resolved to.</summary>
    public required string Digest { get; init; }

    /// <summary>The digest of the configuration, which selects one platform of an index.</summary>
    public required string ImageId { get; init; }

    public required PodIdentity Pod { get; init; }

    /// <summary>The pod's <see cref="PodRevision"/>; null in the records of earlier versions.</summary>
    public string? Revision { get; init; }

    /// <summary>The namespace, name and UID of the pull secret that was needed; null for a public image.</summary>
    public required string? Secret { get; init; }

    /// <summary>False if the node only repeats what another node said.</summary>
    public required bool FromRegistry { get; init; }

    public required DateTimeOffset Renewed { get; init; }

    /// <summary>A newer record with the same key replaces this one.</summary>
    [JsonIgnore]
    public string Key => Hash($"{Node}\n{Image}\n{Pod.Namespace}\n{Pod.ServiceAccount}\n{Secret}{Revision}");

    public static string Hash(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    public bool IsExpired(DateTimeOffset now) => (now - Renewed).Duration() > Lifetime;

    /// <summary>Null if the bytes are not a record.</summary>
    public static ImageRecord? Parse(byte[] json)
    {
        try
        {
            var record = JsonSerializer.Deserialize(json, MirrorJson.Default.ImageRecord);
            return record is not null && Blob.IsDigest(record.Digest) && Blob.IsDigest(record.ImageId) ? record : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public byte[] ToJson() => JsonSerializer.SerializeToUtf8Bytes(this, MirrorJson.Default.ImageRecord);
}

/// <summary>A record as its node signed it, so that it can be verified after that node is lost.</summary>
internal sealed record SignedRecord(byte[] Json, byte[] Certificate, byte[] Signature)
{
    [JsonIgnore]
    public string Id => Convert.ToHexStringLower(SHA256.HashData(Signature));
}

/// <summary>A record and the blobs of its image: what one node offers and another keeps.</summary>
internal sealed record ImageCopy(SignedRecord Record, Blob[] Blobs)
{
    [JsonIgnore]
    public bool IsWellFormed =>
        Blobs.Length is > 0 and <= 1024
        && Blobs.All(b => b is { Size: >= 0 and < (1L << 42) } && Blob.IsDigest(b.Digest));
}

/// <summary>A manifest, configuration or layer, with its size in bytes.</summary>
internal sealed record Blob(string Digest, long Size)
{
    public const string Algorithm = "sha256:";

    public static bool IsDigest(string text) =>
        text.Length == Algorithm.Length + 64
        && text.StartsWith(Algorithm, StringComparison.Ordinal)
        && text.Skip(Algorithm.Length).All(char.IsAsciiHexDigitLower);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(ImageRecord))]
[JsonSerializable(typeof(ImageCopy))]
[JsonSerializable(typeof(SignedRecord[]))]
[JsonSerializable(typeof(string[]))]
[JsonSerializable(typeof(OciManifest))]
internal sealed partial class MirrorJson : JsonSerializerContext;
