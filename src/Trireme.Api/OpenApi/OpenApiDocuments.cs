using System.Buffers;
using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text.Json;
using Trireme.Api.Discovery;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.OpenApi;

/// <summary>
/// The OpenAPI documents of the resources that are served: version 3 by group version (<c>/openapi/v3</c>), version 2 as one (<c>/openapi/v2</c>).
/// <c>kubectl explain</c>, client-side validation and helm read them.
/// </summary>
/// <remarks>Making one costs milliseconds: keep it as long as the resources are the same. Documents of built-in group versions are made once per process.</remarks>
public static class OpenApiDocuments
{
    private const string Root = "/openapi/v3";

    // Servers of one process may differ in emulated version and feature gates, and so in their kinds.
    private static readonly ConcurrentDictionary<(GroupVersion, EmulatedVersion, string), byte[]> s_builtIn = new();

    /// <summary>The document at a path below <c>/openapi</c>; null when nothing is there.</summary>
    /// <param name="path"><c>/openapi/v2</c>, <c>/openapi/v3</c>, <c>/openapi/v3/api/v1</c>, <c>/openapi/v3/apis/GROUP/VERSION</c>.</param>
    /// <param name="resources">Everything that is served.</param>
    /// <param name="extensions">What other servers serve.</param>
    public static byte[]? Find(string path, IReadOnlyList<ResourceDefinition> resources, IReadOnlyList<ExtensionVersion>? extensions = null) =>
        path.Split('/', StringSplitOptions.RemoveEmptyEntries) switch
    {
        ["openapi", "v2"] => Version2(resources),
        ["openapi", "v3"] => Index(resources, extensions),
        ["openapi", "v3", "api", var version] => Version3(new GroupVersion("", version), resources),
        ["openapi", "v3", "apis", var group, var version] => Version3(new GroupVersion(group, version), resources),
        _ => null,
    };

    /// <summary><c>/openapi/v3</c>: where the documents are, each with a hash of its content, so that clients keep what has not changed.</summary>
    /// <remarks>Those of other servers have no hash, since their replicas may differ; and are named only while they answer, since clients fail on one that is named and missing.</remarks>
    public static byte[] Index(IReadOnlyList<ResourceDefinition> resources, IReadOnlyList<ExtensionVersion>? extensions = null)
    {
        var paths = new ApiObject();
        foreach (var version in resources.Select(r => r.GroupVersion).Distinct()
            .OrderBy(v => v.Group, DiscoveryDocuments.GroupComparer).ThenBy(v => v.Version, DiscoveryDocuments.VersionComparer))
        {
            var hash = Convert.ToHexString(SHA256.HashData(Version3(version, resources)!));
            var path = version.Group.Length == 0 ? $"api/{version.Version}" : $"apis/{version}";
            paths.Set(path, new ApiObject { { "serverRelativeURL", $"{Root}/{path}?hash={hash}" } });
        }

        foreach (var version in (extensions ?? []).Where(e => e is { IsCurrent: true, HasOpenApi: true }).Select(e => e.GroupVersion.ToString()).Order(StringComparer.Ordinal))
        {
            paths.Set($"apis/{version}", new ApiObject { { "serverRelativeURL", $"{Root}/apis/{version}" } });
        }

        return new ApiObject { { "paths", paths } }.ToUtf8();
    }

    /// <summary>The version 3 document of one group version; null when nothing of it is served.</summary>
    public static byte[]? Version3(GroupVersion version, IReadOnlyList<ResourceDefinition> resources)
    {
        var own = resources.Where(r => r.GroupVersion == version).OrderBy(r => r.Plural, StringComparer.Ordinal).ToList();
        return own.Count == 0 ? null
            : own.TrueForAll(r => !r.IsCustom) ? s_builtIn.GetOrAdd((version, own[0].Emulated, string.Join(',', own.Select(r => r.Plural))), _ => Write(own, isVersion3: true))
            : Write(own, isVersion3: true);
    }

    /// <summary>Media types under which clients ask for the version 2 document in Protobuf; the second is the one that an answer bears.</summary>
    public static IReadOnlyList<string> ProtobufMediaTypes { get; } =
        ["application/com.github.proto-openapi.spec.v2@v1.0+protobuf", "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"];

    /// <summary>The version 2 document of everything in Protobuf, which is all that Go clients read of it.</summary>
    public static byte[] Version2Protobuf(IReadOnlyList<ResourceDefinition> resources) => OpenApiProtobuf.FromJson(Version2(resources));

    /// <summary>The version 2 document of everything.</summary>
    public static byte[] Version2(IReadOnlyList<ResourceDefinition> resources) =>
        Write([.. resources.OrderBy(r => r.ApiPath, StringComparer.Ordinal).ThenBy(r => r.Plural, StringComparer.Ordinal)], isVersion3: false);

    private static byte[] Write(List<ResourceDefinition> resources, bool isVersion3)
    {
        var output = new ArrayBufferWriter<byte>(64 * 1024);
        using (var writer = new Utf8JsonWriter(output, DocumentWriter.Options))
        {
            var schemas = new OpenApiSchemaWriter(writer, isVersion3, resources);
            writer.WriteStartObject();
            writer.WriteString(isVersion3 ? "openapi" : "swagger", isVersion3 ? "3.0.0" : "2.0");
            writer.WriteStartObject("info");
            writer.WriteString("title", "Kubernetes");
            writer.WriteString("version", ProductVersion.Kubernetes);
            writer.WriteEndObject();
            writer.WriteStartObject("paths");
            var paths = new OpenApiPathWriter(writer, schemas, isVersion3);
            resources.Where(r => !r.IsCustom).DistinctBy(r => r.GroupVersion).ToList().ForEach(paths.WriteDiscovery);
            resources.ForEach(paths.Write);
            writer.WriteEndObject();
            if (isVersion3)
            {
                writer.WriteStartObject("components");
                writer.WriteStartObject("schemas");
            }
            else
            {
                writer.WriteStartObject("definitions");
            }

            schemas.WriteReferred();
            writer.WriteEndObject();
            writer.WritePropertyName(isVersion3 ? "securitySchemes" : "securityDefinitions");
            new ApiObject { ["BearerToken"] = new ApiObject { ["type"] = "apiKey", ["name"] = "authorization", ["in"] = "header" } }.Write(writer);
            if (isVersion3)
            {
                writer.WriteEndObject();
            }

            writer.WriteEndObject();
        }

        return output.WrittenSpan.ToArray();
    }
}
