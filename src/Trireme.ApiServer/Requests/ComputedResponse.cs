using System.Buffers;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Selectors;
using Trireme.Api.Tables;

namespace Trireme.ApiServer.Requests;

/// <summary>Answers a get or list of a kind that is computed for each request and never stored.</summary>
internal sealed class ComputedResponse
{
    private readonly HttpContext _http;
    private readonly RequestInfo _info;
    private readonly TimeProvider _time;
    private readonly ResourceDefinition _definition;
    private readonly ResponseShape _shape;
    private readonly string _tableVersion;
    private readonly LabelRequirements _labels;
    private readonly FieldRequirements _fields;

    /// <exception cref="ApiStatusException">The verb, path, media type or a selector is invalid.</exception>
    public ComputedResponse(HttpContext http, RequestInfo info, TimeProvider time)
    {
        var definition = BuiltInResources.Find(info.Group, info.Version, info.Resource)!;
        ResourceScope.Demand(definition, info);
        if (info.Verb is not ("get" or "list") || info.IsNamed != info.Verb is "get")
        {
            throw new ApiStatusException(ApiStatus.MethodNotAllowed());
        }

        if (definition.Namespaced && info.IsNamed && info.Namespace.Length == 0)
        {
            throw new ApiStatusException(ApiStatus.NotFoundPath());
        }

        var format = ResponseFormat.Negotiate(http.Request, hasMessage: false);
        (_shape, _tableVersion) = (format.Json(), format.TableVersion);
        if (
            !LabelRequirements.TryParse(info.IsNamed ? "" : info.LabelSelector, out var labels, out var error)
            || !FieldRequirements.TryParse(info.IsNamed ? "" : info.FieldSelector, out var fields, out error)
            || !fields.TryBind(definition, out fields, out error)
        )
        {
            throw new ApiStatusException(ApiStatus.BadRequest(error));
        }

        (_http, _info, _time, _definition, _labels, _fields) = (http, info, time, definition, labels, fields);
    }

    public bool SelectsName(string @namespace, string name) =>
        _info.IsNamed
            ? name == _info.Name
            : _fields.Requirements.All(f => f.IsEqual == (f.Value == (f.Field == "metadata.name" ? name : @namespace)));

    public bool SelectsLabels(Dictionary<string, string>? labels) => _labels.Matches(labels);

    /// <summary>Writes the selected objects, which are given as JSON.</summary>
    /// <exception cref="ApiStatusException">404: a get found nothing.</exception>
    public async Task WriteAsync(List<byte[]> items)
    {
        if (_info.IsNamed && items.Count == 0)
        {
            throw new ApiStatusException(
                ApiStatus.NotFound(
                    _definition.GroupResource,
                    _definition.Namespaced ? $"{_info.Namespace}/{_info.Name}" : _info.Name
                )
            );
        }

        var body = Write(items, _info.IsNamed, _http.Request.Query["includeObject"].ToString());
        _http.Response.ContentType = JsonAnswer.ContentType;
        await JsonAnswer.WriteAsync(_http, Compression.Begin(_http, body.Length) ? Compression.Gzip(body) : body);
    }

    private byte[] Write(List<byte[]> items, bool isSingle, string includeObject)
    {
        if (isSingle && _shape == ResponseShape.Object)
        {
            return items[0];
        }

        var buffer = new ArrayBufferWriter<byte>(4096);
        using var writer = new Utf8JsonWriter(buffer, DocumentWriter.Options);
        if (isSingle && _shape == ResponseShape.PartialObjectMetadata)
        {
            WritePartial(writer, items[0]);
            writer.Flush();
            return buffer.WrittenSpan.ToArray();
        }

        writer.WriteStartObject();
        writer.WriteString(
            "kind"u8,
            _shape switch
            {
                ResponseShape.Table => "Table",
                ResponseShape.Object => _definition.ListKind,
                _ => "PartialObjectMetadataList",
            }
        );
        writer.WriteString("apiVersion"u8, _shape == ResponseShape.Object ? _definition.ApiVersion : _tableVersion);
        writer.WriteStartObject("metadata"u8);
        writer.WriteEndObject();
        var table = new TableWriter(_definition);
        if (_shape == ResponseShape.Table)
        {
            table.WriteColumns(writer, withColumns: true);
        }

        writer.WriteStartArray(_shape == ResponseShape.Table ? "rows"u8 : "items"u8);
        var include = includeObject switch
        {
            "None" => IncludeObject.None,
            "Object" => IncludeObject.Object,
            _ => IncludeObject.Metadata,
        };
        foreach (var item in items)
        {
            switch (_shape)
            {
                case ResponseShape.Table:
                    table.WriteRow(writer, item, _time.GetUtcNow(), include, _tableVersion);
                    break;
                case ResponseShape.PartialObjectMetadata:
                    WritePartial(writer, item);
                    break;
                default:
                    writer.WriteRawValue(item, skipInputValidation: true);
                    break;
            }
        }

        writer.WriteEndArray();
        writer.WriteEndObject();
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    private static void WritePartial(Utf8JsonWriter writer, byte[] item)
    {
        writer.WriteStartObject();
        writer.WriteString("kind"u8, "PartialObjectMetadata"u8);
        writer.WriteString("apiVersion"u8, "meta.k8s.io/v1"u8);
        writer.WritePropertyName("metadata"u8);
        writer.WriteRawValue(ObjectScanner.GetRaw(item, "metadata"), skipInputValidation: true);
        writer.WriteEndObject();
    }
}
