using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Schema;
using Trireme.ApiServer.Protobuf;

namespace Trireme.ApiServer.Requests;

/// <summary>Shape in which objects are answered.</summary>
internal enum ResponseShape
{
    /// <summary>The objects as they are.</summary>
    Object,

    /// <summary>Their metadata only.</summary>
    PartialObjectMetadata,

    /// <summary>Rows for people.</summary>
    Table,
}

/// <summary>What the Accept header says: which of the shapes and encodings that the server can make the client likes best.</summary>
internal readonly struct ResponseFormat
{
    private readonly ResponseShape? _json;
    private readonly bool _isStream;

    private ResponseFormat(ResponseShape? json, ResponseShape? protobuf, bool isStream) => (_json, Protobuf, _isStream) = (json, protobuf, isStream);

    /// <summary>The shape that is wanted in Protobuf; null when JSON is liked better. <see cref="Json"/> is for what turns out to have no message.</summary>
    public ResponseShape? Protobuf { get; }

    /// <summary>Whether the client takes JSON, be it as its second choice.</summary>
    public bool TakesJson => _json is not null;

    /// <summary>The apiVersion of a table.</summary>
    public string TableVersion => IsBeta ? "meta.k8s.io/v1beta1" : "meta.k8s.io/v1";

    private bool IsBeta { get; init; }

    /// <summary>Whether the metadata that is liked best is that of a list; null when another shape is.</summary>
    private bool? IsOfList { get; init; }

    /// <summary>The same, unless metadata is wanted of one object and the answer is a list, or the other way round.</summary>
    /// <exception cref="ApiStatusException">406.</exception>
    public ResponseFormat Fitting(ResourceDefinition resource, bool isList)
    {
        if (IsOfList != !isList)
        {
            return this;
        }

        var type = resource.IsCustom ? "unstructured.Unstructured" : $"{(resource.Group.Length == 0 ? "core" : resource.Group.Split('.')[0])}.{resource.Kind}";
        throw ApiStatusException.Create(406, "NotAcceptable", isList
            ? $"you requested PartialObjectMetadata, but the requested object is a list (*{type}List)"
            : $"you requested PartialObjectMetadataList, but the requested object is not a list (*{type})");
    }

    /// <summary>The shape that is wanted in JSON.</summary>
    /// <exception cref="ApiStatusException">406, when the client takes no JSON.</exception>
    public ResponseShape Json() => _json ?? throw NotAcceptable(hasMessage: false, _isStream);

    /// <summary>Chooses shape and encoding.</summary>
    /// <param name="request">Has the header, or none.</param>
    /// <param name="hasMessage">Whether the objects have a Protobuf message. Of custom resources only the metadata has one.</param>
    /// <param name="isStream">Whether the answer is a stream of frames.</param>
    /// <param name="isCollection">Whether the path is one that could be watched.</param>
    /// <exception cref="ApiStatusException">406, when the client accepts nothing that the server can make.</exception>
    public static ResponseFormat Negotiate(HttpRequest request, bool hasMessage, bool isStream = false, bool isCollection = false) =>
        Read(request, hasMessage, isStream, hasShapes: true) is var format && (format.TakesJson || format.Protobuf is not null) && !(hasMessage && NamesOnlyAFamily(request)) ? format
        : throw (hasMessage && !NamesAnEncoding(request) ? NoRepresentation(isStream || isCollection) : NotAcceptable(hasMessage, isStream));

    /// <summary>Whether Protobuf is wanted of what has one shape only: a Status, a review.</summary>
    public static bool PrefersProtobuf(HttpRequest request) => Read(request, hasMessage: true, isStream: false, hasShapes: false).Protobuf is not null;

    private static ResponseFormat Read(HttpRequest request, bool hasMessage, bool isStream, bool hasShapes)
    {
        var accept = request.Headers.Accept.ToString().AsSpan();
        if (accept.IsEmpty)
        {
            return new ResponseFormat(ResponseShape.Object, null, isStream);
        }

        Choice? json = null, protobuf = null;
        foreach (var range in accept.Split(','))
        {
            if (Choice.Parse(new MediaRange(accept[range]), isStream) is not { } choice || (!hasShapes && choice.Shape != ResponseShape.Object))
            {
                continue;
            }

            if (!choice.IsProtobuf && choice.IsBetterThan(json))
            {
                json = choice;
                protobuf = choice.IsBetterThan(protobuf) ? null : protobuf;
            }
            else if (choice.IsProtobuf && choice.IsBetterThan(json) && choice.IsBetterThan(protobuf)
                && (choice.Shape == ResponseShape.PartialObjectMetadata || (choice.Shape == ResponseShape.Object && hasMessage)))
            {
                protobuf = choice;
            }
        }

        return new ResponseFormat(json?.Shape, protobuf?.Shape, isStream) { IsBeta = json?.IsBeta == true, IsOfList = (protobuf ?? json)?.IsOfList };
    }

    /// <summary>The routes of built-in kinds know no wildcard but that for everything.</summary>
    private static bool NamesOnlyAFamily(HttpRequest request) => request.Headers.Accept.ToString().Contains("application/*", StringComparison.Ordinal) && !NamesAnEncoding(request);

    private static bool NamesAnEncoding(HttpRequest request) =>
        request.Headers.Accept.ToString().Split(',').Any(type => new MediaRange(type) is { Type: "*/*" or "application/json" or "application/yaml" or ProtobufDecoder.MediaType });

    /// <summary>For built-in kinds Kubernetes says this in other words than that a shape cannot be had.</summary>
    private static ApiStatusException NoRepresentation(bool withStreams) => new(ApiStatus.OfRoute(
        406,
        "NotAcceptable",
        $"Not Acceptable\n\nAvailable representations: application/json, application/yaml, {ProtobufDecoder.MediaType}"
            + (withStreams ? ", application/json;stream=watch, " + ProtobufDecoder.StreamMediaType : "")));

    private static ApiStatusException NotAcceptable(bool hasMessage, bool isStream)
    {
        string[] types = isStream
            ? ["application/json", "application/json;stream=watch", ProtobufDecoder.MediaType, ProtobufDecoder.StreamMediaType]
            : ["application/json", "application/yaml", ProtobufDecoder.MediaType];
        return new ApiStatusException(ApiStatus.NotAcceptable(hasMessage ? types : types[..2]));
    }

    /// <summary>One media range that the server can serve.</summary>
    private readonly record struct Choice(ResponseShape Shape, bool IsProtobuf, (float Quality, bool IsNamed) Rank, bool IsBeta, bool? IsOfList)
    {
        public bool IsBetterThan(Choice? earlier) => earlier is not { } other || Rank.CompareTo(other.Rank) > 0;

        public static Choice? Parse(MediaRange range, bool isStream)
        {
            // YAML is made of the JSON at the very end, by the RenderingStage; it has no frames, so watches cannot have it.
            if (!range.IsWildcard && range.Type is not ("application/json" or ProtobufDecoder.MediaType) && (isStream || range.Type is not "application/yaml"))
            {
                return null;
            }

            ResponseShape? shape = range.Kind switch
            {
                "" => ResponseShape.Object,
                _ when range.Group is not "meta.k8s.io" || !(range.Version is "v1" || (range.Version is "v1beta1" && range.Kind is "Table")) => null,
                "Table" => ResponseShape.Table,
                "PartialObjectMetadata" or "PartialObjectMetadataList" => ResponseShape.PartialObjectMetadata,
                _ => null,
            };
            var isProtobuf = range.Type is ProtobufDecoder.MediaType;
            bool? isOfList = shape == ResponseShape.PartialObjectMetadata ? range.Kind is "PartialObjectMetadataList" : null;
            return shape is null || (range.Rank.Quality <= 0 && isProtobuf) ? null : new Choice(shape.Value, isProtobuf, range.Rank, range.Version is "v1beta1", isOfList);
        }
    }
}
