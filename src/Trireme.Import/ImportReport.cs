using System.Text.Json;
using System.Text.Json.Serialization;
using Trireme.Import.Reading;

namespace Trireme.Import;

/// <summary>The plan or the result of an import. It names objects and holds none of their contents.</summary>
public sealed record ImportReport(
    string Source,
    string Target,
    bool DryRun,
    IReadOnlyList<ReportedObject> Objects,
    IReadOnlyList<UnreadResource> Unread
)
{
    public string Notice { get; init; } =
        "Volume data is NOT copied: workloads start with empty volumes, and keep running in the source.";

    /// <summary>Only a restore has them.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Restoring.RestoreEffects? Effects { get; init; }

    public string ToJson() => JsonSerializer.Serialize(this, ImportJson.Default.ImportReport);
}

/// <summary>One object of the source. <c>MappedTo</c> is the target's class whose settings a class gets.</summary>
public sealed record ReportedObject(
    string ApiVersion,
    string Kind,
    string? Namespace,
    string Name,
    ImportAction Action,
    string? Reason,
    string? MappedTo,
    IReadOnlyList<string> Warnings
)
{
    internal static ReportedObject Of(ImportItem item) =>
        new(
            item.Resource.ApiVersion,
            item.Resource.Kind,
            item.Source.Metadata.Namespace,
            item.Name,
            item.Action,
            item.Reason,
            item.MappedTo?.Metadata.Name,
            [.. item.Warnings.Distinct()]
        );
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UseStringEnumConverter = true,
    WriteIndented = true
)]
[JsonSerializable(typeof(ImportReport))]
internal sealed partial class ImportJson : JsonSerializerContext;
