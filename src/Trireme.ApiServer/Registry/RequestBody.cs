using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Validation;
using Trireme.ApiServer.Protobuf;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry;

/// <summary>Reads the object in a request's body and checks that it is what its path says.</summary>
internal static class RequestBody
{
    private const string Json = "application/json";
    private const string Yaml = "application/yaml";

    /// <summary>Reads an object.</summary>
    /// <exception cref="ApiStatusException">The body is in a format that is not read, or no object.</exception>
    public static async Task<(ApiDocument Document, List<string> DuplicateFields)> ReadAsync(WriteRequest request) =>
        Read(request, await JsonAnswer.ReadBodyAsync(request.Http));

    /// <summary>Reads an object from a body that has arrived.</summary>
    /// <exception cref="ApiStatusException">The body is in a format that is not read, or no object.</exception>
    public static (ApiDocument Document, List<string> DuplicateFields) Read(WriteRequest request, byte[] bytes)
    {
        var duplicates = new List<string>();
        var obj = Parse(request, bytes, MediaType(request.Http.Request.ContentType), duplicates);
        if (request.Info.Subresource != "scale")
        {
            CheckCustomKind(request, obj);
        }

        return (obj, duplicates);
    }

    /// <summary>Media type without its parameters; JSON when the client gave none.</summary>
    public static string MediaType(string? contentType)
    {
        if (string.IsNullOrWhiteSpace(contentType))
        {
            return Json;
        }

        var end = contentType.IndexOf(';', StringComparison.Ordinal);
        return (end < 0 ? contentType : contentType[..end]).Trim().ToLowerInvariant();
    }

    /// <summary>Fills in kind and apiVersion where they are missing, and refuses others.</summary>
    /// <exception cref="ApiStatusException">The object is of another kind or version than the request.</exception>
    public static void CheckKind(ApiDocument obj, string apiVersion, string kind)
    {
        if (obj.Kind.Length == 0)
        {
            obj.Root.SetFirst("kind", kind);
        }

        if (obj.ApiVersion.Length == 0)
        {
            obj.ApiVersion = apiVersion;
        }

        if ((obj.ApiVersion != apiVersion || obj.Kind != kind) && BuiltInResources.All.Any(known => known.ApiVersion == apiVersion && known.Kind == kind)
            && WhyUnreadable(obj) is { } why)
        {
            throw new ApiStatusException(ApiStatus.BadRequest($"{obj.Kind} in version \"{obj.ApiVersion.Split('/')[^1]}\" cannot be handled as a {kind}: {why}"));
        }

        if (obj.ApiVersion != apiVersion)
        {
            throw new ApiStatusException(ApiStatus.BadRequest(
                $"the API version in the data ({obj.ApiVersion}) does not match the expected API version ({apiVersion})"));
        }

        if (obj.Kind != kind)
        {
            var (group, version) = apiVersion.Split('/') is [var name, var number] ? (name.Split('.')[0], number) : ("core", apiVersion);
            throw new ApiStatusException(ApiStatus.BadRequest(
                $"{obj.Kind} in version \"{version}\" cannot be handled as a {kind}: converting ({version}.{obj.Kind}) to ({group}.{kind}): unknown conversion"));
        }
    }

    /// <summary>Why an object cannot be read as the built-in kind that it claims to be; null when it can, and where Kubernetes may know a kind that is not served.</summary>
    public static string? WhyUnreadable(ApiDocument obj)
    {
        if (BuiltInResources.All.FirstOrDefault(known => known.ApiVersion == obj.ApiVersion && known.Kind == obj.Kind) is { } claimed)
        {
            return ObjectDecoder.Decode(obj.Clone(), claimed).Error;
        }

        // Old versions, lists, options and the kinds of subresources are registered there.
        var version = obj.ApiVersion.Split('/')[^1];
        var mayBeKnown = version.Contains("alpha", StringComparison.Ordinal) || version.Contains("beta", StringComparison.Ordinal)
            || obj.Kind is "" or "Status" or "Scale" or "Eviction" or "TokenRequest" || obj.Kind.EndsWith("List", StringComparison.Ordinal) || obj.Kind.EndsWith("Options", StringComparison.Ordinal);
        return mayBeKnown ? null : NotRegistered(obj, "pkg/api/legacyscheme/scheme.go:30");
    }

    /// <summary>The words by which clients know that a kind is none. Kubernetes calls a scheme by the place where it is made.</summary>
    public static string NotRegistered(ApiDocument obj, string scheme) => $"no kind \"{obj.Kind}\" is registered for version \"{obj.ApiVersion}\" in scheme \"{scheme}\"";

    /// <summary>A custom resource is decoded whatever kind it claims to be: another one is a matter of validation.</summary>
    /// <exception cref="ApiStatusException">422: it is of another kind.</exception>
    public static void CheckCustomKind(WriteRequest request, ApiDocument obj)
    {
        if (request.Resource.Definition is { IsCustom: true } definition && obj.Kind.Length > 0 && obj.Kind != definition.Kind)
        {
            var error = FieldError.Invalid(FieldPath.Of("kind"), obj.Kind, $"must be {definition.Kind}");
            throw new ApiStatusException(ApiStatus.Invalid(new(definition.Group, obj.Kind), obj.Metadata.Name ?? "", [error]));
        }
    }

    /// <summary>Refuses an object of another namespace than the path's.</summary>
    public static void CheckNamespace(WriteRequest request, ApiDocument obj)
    {
        var given = obj.Metadata.Namespace;
        if (!request.Resource.Definition.Namespaced)
        {
            obj.Metadata.Namespace = null;
            return;
        }

        if (!string.IsNullOrEmpty(given) && given != request.Info.Namespace)
        {
            throw new ApiStatusException(ApiStatus.BadRequest(
                "the namespace of the provided object does not match the namespace sent on the request"));
        }

        if (request.Info.Namespace.Length == 0)
        {
            throw new ApiStatusException(ApiStatus.MethodNotAllowed());
        }
    }

    /// <summary>Refuses an object of another namespace or name than the path's; fills in a name that is missing.</summary>
    public static void CheckIdentity(WriteRequest request, ApiDocument obj)
    {
        CheckNamespace(request, obj);
        CheckName(request, obj);
    }

    private static void CheckName(WriteRequest request, ApiDocument obj)
    {
        var name = obj.Metadata.Name;
        if (string.IsNullOrEmpty(name))
        {
            throw new ApiStatusException(ApiStatus.BadRequest($"the name of the object ({request.Info.Name} based on URL) was undeterminable: name must be provided"));
        }

        if (name != request.Info.Name)
        {
            throw new ApiStatusException(ApiStatus.BadRequest(
                $"the name of the object ({name}) does not match the name on the URL ({request.Info.Name})"));
        }
    }

    private static ApiDocument Parse(WriteRequest request, byte[] bytes, string mediaType, List<string> duplicates)
    {
        try
        {
            switch (mediaType)
            {
                case Json:
                    var fields = new List<string>();
                    var document = bytes.AsSpan().SequenceEqual("null"u8) ? new([]) : ApiDocument.Parse(bytes, request.FieldValidation == FieldValidation.Ignore ? null : fields);
                    duplicates.AddRange(fields.Select(field => $"duplicate field \"{field}\""));
                    return document;
                case Yaml or "text/yaml" or "application/x-yaml":
                    return ParseYaml(bytes, duplicates);
                default:
                    throw new ApiStatusException(ApiStatus.UnsupportedMediaType(mediaType, Json, Yaml, ProtobufDecoder.MediaType));
            }
        }
        catch (ApiDocumentException e)
        {
            var why = e.InnerException is System.Text.Json.JsonException ? "couldn't get version/kind; json parse error: " + e.Message : e.Message;
            throw new ApiStatusException(ApiStatus.BadRequest(
                $"the object provided is unrecognized (must be of type {request.Resource.Definition.Kind}): {why} ({Summarize(bytes)})"));
        }
    }

    /// <summary>The start of a body that could not be read: as text if it looks like JSON, else in hexadecimal digits.</summary>
    private static string Summarize(ReadOnlySpan<byte> bytes)
    {
        const int Shown = 30;
        if (bytes.IsEmpty)
        {
            return "<empty>";
        }

        var start = bytes[..Math.Min(bytes.Length, Shown)];
        var text = start[0] == '{' ? System.Text.Encoding.UTF8.GetString(start) : Convert.ToHexStringLower(start);
        return bytes.Length > Shown ? text + " ..." : text;
    }

    private static ApiDocument ParseYaml(byte[] bytes, List<string> duplicates)
    {
        var documents = YamlDocuments.ParseAll(System.Text.Encoding.UTF8.GetString(bytes), duplicates);
        return documents.Count == 1 ? documents[0] : throw new ApiDocumentException("expected one YAML document");
    }
}
