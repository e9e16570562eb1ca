using System.IO.Compression;
using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Api.Timeline;

/// <summary>The history behind <c>trireme why</c>, which the leading controller manager keeps in one ConfigMap.</summary>
/// <param name="Started">When recording began.</param>
/// <param name="Updated">The last write. A cluster at rest is not written.</param>
/// <param name="Entries">Oldest first.</param>
public sealed record TimelineRecord(
    DateTimeOffset Started,
    DateTimeOffset Updated,
    IReadOnlyList<TimelineEntry> Entries
)
{
    public const string Namespace = "kube-system";
    public const string Name = "trireme-timeline";
    public const string Key = "timeline.json.gz";

    /// <summary>The budget of all entries, as JSON. They fit a ConfigMap even if they do not compress.</summary>
    public const int MaxBytes = 768 << 10;

    public static TimeSpan Retention { get; } = TimeSpan.FromDays(7);

    /// <summary>The Lease transition of the last writer. It reveals a later leader that did not record.</summary>
    public int? Term { get; init; }

    /// <summary>The time of the newest entry that was dropped for lack of space.</summary>
    public DateTimeOffset? TrimmedUntil { get; init; }

    /// <summary>Null if the record is missing or damaged.</summary>
    public static TimelineRecord? Of(ConfigMap? map)
    {
        if (map?.BinaryData?.GetValueOrDefault(Key) is not { } packed)
        {
            return null;
        }

        try
        {
            using var gzip = new GZipStream(new MemoryStream(packed), CompressionMode.Decompress);
            using var json = new MemoryStream();
            Span<byte> chunk = stackalloc byte[4096];
            while (json.Length < 2 * MaxBytes && gzip.Read(chunk) is > 0 and var count)
            {
                json.Write(chunk[..count]);
            }

            json.Position = 0;
            var record = JsonSerializer.Deserialize(json, TimelineJson.Default.TimelineRecord);
            return record?.Entries.All(entry => entry is not null) == true ? record : null;
        }
        catch (Exception error) when (error is JsonException or InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>What an entry takes of <see cref="MaxBytes"/>.</summary>
    public static int SizeOf(TimelineEntry entry) =>
        JsonSerializer.SerializeToUtf8Bytes(entry, TimelineJson.Default.TimelineEntry).Length + 1;

    public void WriteTo(ConfigMap map)
    {
        using var packed = new MemoryStream();
        using (var gzip = new GZipStream(packed, CompressionLevel.Optimal))
        {
            JsonSerializer.Serialize(gzip, this, TimelineJson.Default.TimelineRecord);
        }

        map.Data = null;
        map.BinaryData = new() { [Key] = packed.ToArray() };
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(TimelineRecord))]
internal sealed partial class TimelineJson : JsonSerializerContext;
