using System.Net;
using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Discovery;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Connect;
using Trireme.ApiServer.Discovery;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Peers;

/// <summary>The built-in resources of an API server: in short for its Lease, and whole from its discovery.</summary>
internal static class PeerResources
{
    private const int MaxDiscoveryBytes = 4 << 20;

    /// <summary>The same for two servers exactly when they serve the same built-in resources.</summary>
    public static string Digest(IEnumerable<ResourceDefinition> resources)
    {
        var names = resources.Where(r => !r.IsCustom).Select(r => $"{r.ApiVersion}/{r.Plural}").Order(StringComparer.Ordinal);
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join(' ', names))), 0, 8);
    }

    /// <summary>Asks a peer. What comes back has all that discovery says of a resource, and no schema.</summary>
    /// <exception cref="HttpRequestException">It does not tell.</exception>
    public static async Task<List<ResourceDefinition>> AskAsync(HttpMessageInvoker connections, ConnectTarget peer, CancellationToken cancellationToken)
    {
        var resources = new List<ResourceDefinition>();
        foreach (var path in (string[])["api", "apis"])
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, peer.At([path], "")) { Version = HttpVersion.Version20 };
            request.Headers.TryAddWithoutValidation("Accept", $"{DiscoveryDocuments.AggregatedMediaType};{DiscoveryHandler.BuiltInProfile}");
            PeerTransport.Introduce(request.Headers, UserInfo.ApiServer);
            using var response = await connections.SendAsync(request, cancellationToken);
            await response.EnsureSuccessStatusCode().Content.LoadIntoBufferAsync(MaxDiscoveryBytes, cancellationToken);
            resources.AddRange(
                from item in Objects(ApiNode.Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken)), "items")
                from version in Objects(item, "versions")
                from resource in Objects(version, "resources")
                select Read(item.Find("metadata", "name")?.AsString() ?? "", version.GetString("version") ?? "", resource));
        }

        return resources;
    }

    private static ResourceDefinition Read(string group, string version, ApiObject resource) => new(static () => ResourceSchema.Untyped)
    {
        Group = group,
        Version = version,
        Kind = KindOf(resource).Kind,
        Plural = resource.GetString("resource") ?? "",
        Singular = resource.GetString("singularResource") ?? "",
        Namespaced = resource.GetString("scope") == "Namespaced",
        Verbs = Strings(resource, "verbs"),
        ShortNames = Strings(resource, "shortNames"),
        Categories = Strings(resource, "categories"),
        Subresources = Objects(resource, "subresources")
            .Select(s => new SubresourceDefinition(s.GetString("subresource") ?? "", KindOf(s), Strings(s, "verbs")))
            .ToDictionary(s => s.Name, StringComparer.Ordinal),
    };

    private static GroupVersionKind KindOf(ApiObject resource)
    {
        var kind = resource.GetObject("responseKind");
        return new(kind?.GetString("group") ?? "", kind?.GetString("version") ?? "", kind?.GetString("kind") ?? "");
    }

    private static IEnumerable<ApiObject> Objects(ApiNode owner, string name) => owner[name]?.AsArray()?.Objects ?? [];

    private static List<string> Strings(ApiObject owner, string name) => [.. owner.GetArray(name)?.Strings ?? []];
}
