using System.Collections.Concurrent;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Discovery;
using Trireme.Api.OpenApi;
using Trireme.Api.Schema;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Discovery;

/// <summary>
/// Serves the documents in which the API describes itself. Each is made once for a set of resources and kept as bytes with its ETag, so that a
/// client that asks again gets 304.
/// </summary>
internal sealed class DiscoveryHandler(Func<IReadOnlyList<ResourceDefinition>> definitions, string serverAddress, IReadOnlyList<string> otherPaths)
{
    /// <summary>Asks for the aggregated form without custom resources and extensions, which all servers share: what a peer wants to know.</summary>
    public const string BuiltInProfile = "profile=builtin";

    /// <summary>Asks for the aggregated form without what only other API servers serve.</summary>
    private const string NoPeerProfile = "profile=nopeer";

    private volatile Generation _generation = new([], [], []);

    /// <summary>What only other API servers serve, for the aggregated form; the same list for as long as nothing changes.</summary>
    public Func<IReadOnlyList<ResourceDefinition>>? OfPeers { get; init; }

    /// <summary>What other servers serve; the same list for as long as nothing changes.</summary>
    public Func<IReadOnlyList<ExtensionVersion>> Extensions { get; init; } = static () => [];

    /// <summary>How many documents are kept.</summary>
    internal int Kept => _generation.Documents.Count;

    /// <summary>Answers a discovery path, or 404 where nothing is described.</summary>
    /// <exception cref="ApiStatusException">404: a version of a known group that is not served.</exception>
    public async Task HandleAsync(HttpContext http, string path)
    {
        // One document has one path, however many slashes a client puts into it.
        path = "/" + string.Join('/', path.Split('/', StringSplitOptions.RemoveEmptyEntries));
        var (current, extensions) = (definitions(), Extensions());
        var ofPeers = OfPeers?.Invoke() ?? Array.Empty<ResourceDefinition>();
        var generation = _generation;
        if (!ReferenceEquals(generation.Definitions, current) || !ReferenceEquals(generation.Extensions, extensions) || !ReferenceEquals(generation.OfPeers, ofPeers))
        {
            _generation = generation = new Generation(current, extensions, ofPeers);
        }

        var mediaType = path switch
        {
            "/api" or "/apis" when WantsAggregated(http.Request) => DiscoveryDocuments.AggregatedMediaType,
            "/openapi/v2" when WantsProtobuf(http.Request) => OpenApiDocuments.ProtobufMediaTypes[^1],
            _ => JsonAnswer.ContentType,
        };
        var profile = mediaType == DiscoveryDocuments.AggregatedMediaType ? ProfileOf(http.Request.Headers.Accept.ToString()) : NoPeerProfile;
        var key = (path, mediaType, profile);
        if (!generation.Documents.TryGetValue(key, out var document))
        {
            (current, extensions) = profile switch
            {
                NoPeerProfile => (current, extensions),
                BuiltInProfile => ([.. current.Where(r => !r.IsCustom)], []),
                _ => ([.. current.UnionBy(ofPeers, r => (r.GroupVersion, r.Plural))], extensions),
            };

            // Only paths that exist are kept: clients cannot fill the memory with others.
            if (Make(path, mediaType, current, extensions) is not { } bytes)
            {
                await NotFoundAsync(http, path, current);
                return;
            }

            document = new Document(bytes);
            generation.Documents.TryAdd(key, document);
        }

        http.Response.Headers.Vary = "Accept";
        if (path is "/api" or "/apis" || path.StartsWith("/openapi", StringComparison.Ordinal))
        {
            http.Response.Headers.ETag = document.ETag;
            // The index of /openapi/v3 names each document with the hash of its content: under that name it never changes.
            http.Response.Headers.CacheControl = http.Request.Query.ContainsKey("hash") ? "public, max-age=31536000, immutable" : "public";
            if (http.Request.Headers.IfNoneMatch.Contains(document.ETag))
            {
                http.Response.StatusCode = StatusCodes.Status304NotModified;
                return;
            }
        }

        http.Response.ContentType = mediaType;
        await JsonAnswer.WriteAsync(http, Compression.Begin(http, document.Utf8.Length) ? document.Gzip : document.Utf8);
    }

    private byte[]? Make(string path, string mediaType, IReadOnlyList<ResourceDefinition> resources, IReadOnlyList<ExtensionVersion> extensions) =>
        path.Split('/', StringSplitOptions.RemoveEmptyEntries) switch
    {
        [] => RootPaths.Document(resources, otherPaths),
        ["api" or "apis"] when mediaType == DiscoveryDocuments.AggregatedMediaType => DiscoveryDocuments.Aggregated(resources, core: path == "/api", extensions),
        ["openapi", "v2"] when mediaType != JsonAnswer.ContentType => OpenApiDocuments.Version2Protobuf(resources),
        ["api"] => DiscoveryDocuments.ApiVersions(serverAddress),
        ["apis"] => DiscoveryDocuments.ApiGroupList(resources, extensions),
        ["api", var version] => DiscoveryDocuments.ApiResourceList(new GroupVersion("", version), resources),
        ["apis", var group] => DiscoveryDocuments.ApiGroup(group, resources, extensions),
        ["openapi", ..] => OpenApiDocuments.Find(path, resources, extensions),
        ["apis", var group, var version] => DiscoveryDocuments.ApiResourceList(new GroupVersion(group, version), resources),
        _ => null,
    };

    private static Task NotFoundAsync(HttpContext http, string path, IReadOnlyList<ResourceDefinition> resources) => path.Split('/', StringSplitOptions.RemoveEmptyEntries) switch
    {
        ["api", ..] => throw new ApiStatusException(ApiStatus.NotFoundPath()),
        ["apis", var group, ..] when resources.Any(r => r.Group == group && !r.IsCustom) => throw new ApiStatusException(ApiStatus.NotFoundPath()),
        _ => PageNotFound.WriteAsync(http),
    };

    /// <summary>Whether the first media type that we know in the Accept header is one of Protobuf.</summary>
    private static bool WantsProtobuf(HttpRequest request) => request.Headers.Accept.ToString().Split(',')
        .Select(type => type.Split(';')[0].Trim())
        .FirstOrDefault(type => type is JsonAnswer.ContentType or "*/*" or "application/*" || OpenApiDocuments.ProtobufMediaTypes.Contains(type)) is { } first
        && OpenApiDocuments.ProtobufMediaTypes.Contains(first);

    /// <summary>Whether the first media type that we know in the Accept header is the aggregated one.</summary>
    /// <exception cref="ApiStatusException">406: nothing is accepted but a version of it that is not served.</exception>
    private static bool WantsAggregated(HttpRequest request)
    {
        var isOtherVersion = false;
        foreach (var type in request.Headers.Accept.ToString().Split(',', StringSplitOptions.TrimEntries))
        {
            var parameters = type.Split(';', StringSplitOptions.TrimEntries);
            if (parameters[0] is not (JsonAnswer.ContentType or "*/*" or "application/*"))
            {
                continue;
            }

            if (!parameters.Contains("as=APIGroupDiscoveryList"))
            {
                return false;
            }

            if (parameters.Contains("v=v2"))
            {
                return true;
            }

            isOtherVersion = true;
        }

        return isOtherVersion && !request.Headers.Accept.ToString().Contains("application/yaml", StringComparison.Ordinal)
            ? throw new ApiStatusException(ApiStatus.NotAcceptable(JsonAnswer.ContentType, "application/yaml", ProtobufDecoder.MediaType))
            : false;
    }

    /// <summary>The profile of the media type for which <see cref="WantsAggregated"/> holds; null for none that is known.</summary>
    private static string? ProfileOf(string accept) => !accept.Contains("profile=", StringComparison.Ordinal) ? null : accept.Split(',')
        .Select(type => type.Split(';', StringSplitOptions.TrimEntries))
        .FirstOrDefault(parameters => parameters[0] is JsonAnswer.ContentType or "*/*" or "application/*" && parameters.Contains("v=v2"))?
        .FirstOrDefault(parameter => parameter is NoPeerProfile or BuiltInProfile);

    private sealed class Generation(IReadOnlyList<ResourceDefinition> definitions, IReadOnlyList<ExtensionVersion> extensions, IReadOnlyList<ResourceDefinition> ofPeers)
    {
        public IReadOnlyList<ResourceDefinition> OfPeers { get; } = ofPeers;

        public IReadOnlyList<ResourceDefinition> Definitions { get; } = definitions;

        public IReadOnlyList<ExtensionVersion> Extensions { get; } = extensions;

        public ConcurrentDictionary<(string Path, string MediaType, string? Profile), Document> Documents { get; } = new();
    }

    private sealed class Document(byte[] utf8)
    {
        private byte[]? _gzip;

        public byte[] Utf8 { get; } = utf8;

        /// <summary>Compressed when the first client wants it so; two that come at once do the work twice.</summary>
        public byte[] Gzip => _gzip ??= Compression.Gzip(Utf8);

        public string ETag { get; } = $"\"{Convert.ToHexString(SHA512.HashData(utf8))}\"";
    }
}
