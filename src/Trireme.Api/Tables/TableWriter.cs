using System.Collections.Concurrent;
using System.Text.Json;
using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Tables;

/// <summary>What of each object a row carries besides its cells (<c>includeObject</c>).</summary>
public enum IncludeObject
{
    /// <summary>Its metadata, as a PartialObjectMetadata.</summary>
    Metadata,

    None,

    /// <summary>The whole object.</summary>
    Object,
}

/// <summary>
/// Renders objects as <c>meta.k8s.io/v1 Table</c>: what <c>kubectl get</c> asks for. Reads stored or served JSON bytes; built-in kinds have their
/// columns in Facts/columns.json, custom resources bring theirs.
/// </summary>
/// <remarks>https://kubernetes.io/docs/reference/using-api/api-concepts/#receiving-resources-as-tables</remarks>
public sealed class TableWriter
{
    private static readonly ConcurrentDictionary<(string Group, string Kind), CellFormula[]> s_builtIn = new();

    private readonly IReadOnlyList<PrinterColumn> _columns;
    private readonly CellFormula[] _formulas;
    private readonly bool _isPod;
    private readonly bool _isDaemonSet;

    /// <summary>A writer for the objects of one resource.</summary>
    public TableWriter(ResourceDefinition resource)
    {
        _columns = resource.IsCustom ? CustomColumns(resource.Columns) : resource.Columns;
        _formulas = resource.IsCustom
            ? [.. _columns.Select(CustomFormula)]
            : s_builtIn.GetOrAdd((resource.Group, resource.Kind), _ => [.. resource.Columns.Select(CellFormulas.Read)]);
        _isPod = resource is { Group: "", Kind: "Pod" };
        _isDaemonSet = resource is { Group: "apps", Kind: "DaemonSet" };
    }

    /// <summary>The cells of one object, in the order of the columns.</summary>
    public IEnumerable<ApiNode> Cells(ApiObject item, DateTimeOffset now) => _formulas.Select(f => f(item, now));

    /// <summary>Writes the member <c>columnDefinitions</c>, empty where the client has them already.</summary>
    public void WriteColumns(Utf8JsonWriter writer, bool withColumns)
    {
        writer.WriteStartArray("columnDefinitions"u8);
        if (withColumns)
        {
            foreach (var column in _columns.Where(column => column.Name.Length > 0))
            {
                writer.WriteStartObject();
                writer.WriteString("name"u8, column.Name);
                writer.WriteString("type"u8, column.Type);
                writer.WriteString("format"u8, column.Format);
                var description = column.Description.Length > 0 ? column.Description : column.Source is ['@', ..] ? "Worked out from the object." : "From " + column.Source;
                writer.WriteString("description"u8, column.IsDescribed ? description : "");
                writer.WriteNumber("priority"u8, column.Priority);
                writer.WriteEndObject();
            }
        }

        writer.WriteEndArray();
    }

    /// <summary>Writes the row of one object, for tables that are sent row by row; <paramref name="tableVersion"/> is the apiVersion of the table.</summary>
    public void WriteRow(Utf8JsonWriter writer, ReadOnlySpan<byte> utf8, DateTimeOffset now, IncludeObject include, string tableVersion = "meta.k8s.io/v1")
    {
        var item = (ApiObject)ApiNode.Parse(utf8);
        writer.WriteStartObject();
        writer.WriteStartArray("cells"u8);
        foreach (var cell in Cells(item, now))
        {
            cell.Write(writer);
        }

        writer.WriteEndArray();
        if (_isPod && item.Find("status", "phase")?.AsString() is "Succeeded" or "Failed")
        {
            WritePodCondition(writer, item.Find("status", "phase")!.AsString()!);
        }

        switch (include)
        {
            case IncludeObject.Metadata:
                writer.WriteStartObject("object"u8);
                writer.WriteString("kind"u8, "PartialObjectMetadata"u8);
                writer.WriteString("apiVersion"u8, tableVersion);
                writer.WritePropertyName("metadata"u8);
                var metadata = _isDaemonSet ? WithoutTemplateGeneration(item) : ObjectScanner.GetRaw(utf8, "metadata");
                writer.WriteRawValue(metadata.IsEmpty ? "{}"u8 : metadata, skipInputValidation: true);
                writer.WriteEndObject();
                break;
            case IncludeObject.Object:
                writer.WritePropertyName("object"u8);
                writer.WriteRawValue(utf8, skipInputValidation: true);
                break;
            default:
                writer.WriteNull("object"u8);
                break;
        }

        writer.WriteEndObject();
    }

    /// <summary>Kubernetes prints a DaemonSet in a form of its own, in which that number is no annotation.</summary>
    private static byte[] WithoutTemplateGeneration(ApiObject set)
    {
        var metadata = set.GetOrAddObject("metadata");
        if (metadata.GetObject("annotations") is { } annotations && annotations.Remove(ObjectDefaults.TemplateGeneration) && annotations.Count == 0)
        {
            metadata.Remove("annotations");
        }

        return metadata.ToUtf8();
    }

    /// <summary>Lets clients hide pods that are done.</summary>
    private static void WritePodCondition(Utf8JsonWriter writer, string phase)
    {
        writer.WriteStartArray("conditions"u8);
        writer.WriteStartObject();
        writer.WriteString("type"u8, "Completed"u8);
        writer.WriteString("status"u8, "True"u8);
        writer.WriteString("reason"u8, phase);
        writer.WriteString("message"u8, phase == "Succeeded" ? "The pod has completed successfully."u8 : "The pod failed."u8);
        writer.WriteEndObject();
        writer.WriteEndArray();
    }

    private static List<PrinterColumn> CustomColumns(IReadOnlyList<PrinterColumn> own)
    {
        var name = new PrinterColumn("Name", "string", ".metadata.name") { Format = "name" };
        return own.Count > 0 ? [name, .. own] : [name, new PrinterColumn("Age", "date", ".metadata.creationTimestamp")];
    }

    private static CellFormula CustomFormula(PrinterColumn column)
    {
        if (!JsonPath.TryParse(column.Source, out var path))
        {
            return static (_, _) => ApiScalar.Null;
        }

        return column.Type switch
        {
            "date" => (item, now) => path.First(item)?.AsString() is { } time ? HumanDuration.Since(time, now) : "<unknown>",
            "integer" => (item, _) => path.First(item) is { Kind: JsonValueKind.Number } number ? number : ApiScalar.Null,
            "number" => (item, _) => path.First(item) is { Kind: JsonValueKind.Number } number ? number : ApiScalar.Null,
            "boolean" => (item, _) => path.First(item)?.AsBoolean() is { } flag ? flag : ApiScalar.Null,
            _ => (item, _) => string.Join(',', path.Find(item).Select(CellFormulas.Text)) is { Length: > 0 } text ? text : path.First(item) is null ? ApiScalar.Null : ApiScalar.EmptyString,
        };
    }
}
