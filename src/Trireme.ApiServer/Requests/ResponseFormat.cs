using System.Globalization;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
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

    /// <summary>The shape that is wanted in JSON.</summary>
    /// <exception cref="ApiStatusException">406, when the client takes no JSON.</exception>
    public ResponseShape Json() => _json ?? throw NotAcceptable(hasMessage: false, _isStream);

    /// <summary>Chooses shape and encoding.</summary>
    /// <param name="request">Has the header, or none.</param>
    /// <param name="hasMessage">Whether the objects have a Protobuf message. Of custom resources only the metadata has one.</param>
    /// <param name="isStream">Whether the answer is a stream of frames.</param>
    /// <exception cref="ApiStatusException">406, when the client accepts nothing that the server can make.</exception>
    public static ResponseFormat Negotiate(HttpRequest request, bool hasMessage, bool isStream = false) =>
        Read(request, hasMessage, isStream, hasShapes: true) is var format && (format.TakesJson || format.Protobuf is not null) ? format : throw NotAcceptable(hasMessage, isStream);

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
            if (Choice.Parse(accept[range], isStream) is not { } choice || (!hasShapes && choice.Shape != ResponseShape.Object))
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

        return new ResponseFormat(json?.Shape, protobuf?.Shape, isStream);
    }

    private static ApiStatusException NotAcceptable(bool hasMessage, bool isStream)
    {
        string[] types = isStream
            ? ["application/json", "application/json;stream=watch", ProtobufDecoder.MediaType, ProtobufDecoder.StreamMediaType]
            : ["application/json", "application/yaml", ProtobufDecoder.MediaType];
        return new ApiStatusException(ApiStatus.NotAcceptable(hasMessage ? types : types[..2]));
    }

    /// <summary>One media range that the server can serve.</summary>
    private readonly record struct Choice(ResponseShape Shape, bool IsProtobuf, float Quality, bool IsWildcard)
    {
        /// <summary>The higher quality wins, then the type that is named; of equals the one that came first.</summary>
        public bool IsBetterThan(Choice? earlier) => earlier is not { } other || Quality > other.Quality || (Quality >= other.Quality && other.IsWildcard && !IsWildcard);

        public static Choice? Parse(ReadOnlySpan<char> mediaType, bool isStream)
        {
            ReadOnlySpan<char> type = default, kind = default, group = default, version = default;
            var (first, quality) = (true, 1f);
            foreach (var range in mediaType.Split(';'))
            {
                var part = mediaType[range].Trim();
                if (first)
                {
                    type = part;
                    first = false;
                }
                else if (part.StartsWith("as=", StringComparison.Ordinal))
                {
                    kind = part[3..];
                }
                else if (part.StartsWith("g=", StringComparison.Ordinal))
                {
                    group = part[2..];
                }
                else if (part.StartsWith("v=", StringComparison.Ordinal))
                {
                    version = part[2..];
                }
                else if (part.StartsWith("q=", StringComparison.Ordinal))
                {
                    quality = float.TryParse(part[2..], CultureInfo.InvariantCulture, out var given) ? given : 0;
                }
            }

            // YAML is made of the JSON at the very end, by the RenderingStage; it has no frames, so watches cannot have it.
            var isWildcard = type is "application/*" or "*/*";
            if (!isWildcard && type is not ("application/json" or ProtobufDecoder.MediaType) && (isStream || type is not "application/yaml"))
            {
                return null;
            }

            ResponseShape? shape = kind switch
            {
                "" => ResponseShape.Object,
                _ when group is not "meta.k8s.io" || version is not "v1" => null,
                "Table" => ResponseShape.Table,
                "PartialObjectMetadata" or "PartialObjectMetadataList" => ResponseShape.PartialObjectMetadata,
                _ => null,
            };
            return shape is null || (quality <= 0 && type is ProtobufDecoder.MediaType) ? null : new Choice(shape.Value, type is ProtobufDecoder.MediaType, quality, isWildcard);
        }
    }
}
