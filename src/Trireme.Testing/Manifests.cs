using System.Net;
using Trireme.Api.Documents;
using Trireme.ApiServer.CustomResources;
using Trireme.Client;

namespace Trireme.Testing;

/// <summary>Applies objects as <c>kubectl apply --server-side --force-conflicts</c> does, and waits until they are in force.</summary>
/// <param name="client">The cluster's own.</param>
/// <param name="servers">Those that run.</param>
internal sealed class Manifests(IApiClient client, Func<IReadOnlyList<Server>> servers)
{
    private const string Definitions = "CustomResourceDefinition";

    /// <summary>The objects of files, and of those in folders in the order of their names. Kinds and namespaces come before what may need them.</summary>
    /// <exception cref="TestClusterException">One cannot be read.</exception>
    public static List<ApiDocument> Read(IEnumerable<string> paths) =>
    [
        .. paths.SelectMany(FilesOf).SelectMany(file => Parse(File.ReadAllText(file), file)).Where(o => o.Kind != "Kustomization").OrderBy(o => o.Kind is not (Definitions or "Namespace")),
    ];

    /// <exception cref="TestClusterException">It is no YAML of objects.</exception>
    public static List<ApiDocument> Parse(string yaml, string origin)
    {
        try
        {
            return [.. YamlDocuments.ParseAll(yaml).SelectMany(o => o.Kind == "List" ? o.Root.GetArray("items")?.OfType<ApiObject>().Select(item => new ApiDocument(item)) ?? [] : [o])];
        }
        catch (ApiDocumentException e)
        {
            throw new TestClusterException($"{origin} cannot be read: {e.Message}", e);
        }
    }

    /// <exception cref="TestClusterException">One is refused; those before it stay.</exception>
    public async Task ApplyAsync(IEnumerable<ApiDocument> objects, CancellationToken cancellationToken)
    {
        foreach (var obj in objects)
        {
            var what = $"{obj.Kind} \"{obj.Metadata.Name}\"";
            var kind = (servers() is [var first, ..] ? first : throw new TestClusterException("No API server runs")).Registry.Definitions
                .FirstOrDefault(d => d.Kind == obj.Kind && d.ApiVersion == obj.ApiVersion)
                ?? throw new TestClusterException($"{what}: no matches for kind \"{obj.Kind}\" in version \"{obj.ApiVersion}\"; ensure CRDs are installed first");
            var name = obj.Metadata.Name is { Length: > 0 } given ? given : throw new TestClusterException($"{what}: metadata.name is required");
            var space = !kind.Namespaced ? "" : $"namespaces/{Uri.EscapeDataString(obj.Metadata.Namespace is { Length: > 0 } named ? named : "default")}/";
            var path = $"/{(kind.Group.Length == 0 ? "api" : "apis")}/{kind.ApiVersion}/{space}{kind.Plural}/{Uri.EscapeDataString(name)}";
            var stored = await AskAsync(what, HttpMethod.Patch, path + "?fieldManager=trireme-testing&force=true&fieldValidation=Strict", obj, "application/apply-patch+yaml", cancellationToken);
            if (obj.Kind == Definitions && !CustomResourceDefinitions.IsEstablished(stored))
            {
                throw new TestClusterException($"{what} is not established: {stored.Status?.GetArray("conditions")}");
            }

            // Definitions, roles and webhooks are in force at a server when its cache has them.
            foreach (var server in servers())
            {
                await server.Registry.WaitUntilCurrentAsync(kind.Group, kind.Plural, cancellationToken);
            }
        }
    }

    /// <summary>Makes one request.</summary>
    /// <exception cref="TestClusterException">It is refused.</exception>
    public async Task<ApiDocument> AskAsync(string what, HttpMethod method, string path, ApiDocument? body, string contentType, CancellationToken cancellationToken)
    {
        try
        {
            using var answer = await client.SendAsync(method, path, body is null ? default(ReadOnlyMemory<byte>?) : body.ToUtf8(), contentType, cancellationToken);
            var bytes = await answer.Content.ReadAsByteArrayAsync(cancellationToken);
            return answer.StatusCode < HttpStatusCode.MultipleChoices ? ApiDocument.Parse(bytes) : throw ApiException.From(answer.StatusCode, bytes);
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException)
        {
            throw new TestClusterException($"{what}: {e.Message}", e);
        }
    }

    private static IEnumerable<string> FilesOf(string path) => File.Exists(path) ? [path]
        : Directory.Exists(path) && Directory.GetFiles(path).Where(f => Path.GetExtension(f) is ".yaml" or ".yml" or ".json").Order(StringComparer.Ordinal).ToList() is [_, ..] files ? files
        : throw new TestClusterException($"{Path.GetFullPath(path)} is no file, and no folder with files of YAML or JSON");
}
