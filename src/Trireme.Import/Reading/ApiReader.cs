using System.Net;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Schema;
using Trireme.Client;

namespace Trireme.Import.Reading;

/// <summary>Read-only access to a cluster. It sends only GET, and the import has no other handle on its source.</summary>
public sealed class ApiReader(IApiClient client)
{
    private const int PageSize = 250;

    private readonly IApiClient _client = client.Confirmed();

    internal static async Task<ApiDocument> ReadAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var body = await response.Content.ReadAsByteArrayAsync(cancellationToken);
        try
        {
            return response.IsSuccessStatusCode
                ? ApiDocument.Parse(body)
                : throw ApiException.From(response.StatusCode, body);
        }
        catch (ApiDocumentException)
        {
            throw ApiException.From(HttpStatusCode.BadGateway, "The response is not from a Kubernetes API server"u8);
        }
    }

    internal async Task<ApiDocument> GetAsync(string path, CancellationToken cancellationToken)
    {
        using var response = await _client.SendAsync(HttpMethod.Get, path, null, null, cancellationToken);
        return await ReadAsync(response, cancellationToken);
    }

    /// <summary>Returns null if the object does not exist or may not be read.</summary>
    internal async Task<ApiDocument?> FindAsync(string path, CancellationToken cancellationToken)
    {
        try
        {
            return await GetAsync(path, cancellationToken);
        }
        catch (ApiException e) when (e.Code is HttpStatusCode.NotFound or HttpStatusCode.Forbidden)
        {
            return null;
        }
    }

    internal async Task<List<ApiDocument>> ListAsync(
        ResourceInfo resource,
        string? space,
        string selector,
        CancellationToken cancellationToken
    )
    {
        var path = $"{resource.Path(space)}?limit={PageSize}&labelSelector={Uri.EscapeDataString(selector)}";
        var (objects, next) = (new List<ApiDocument>(), "");
        do
        {
            var page = await GetAsync($"{path}&continue={Uri.EscapeDataString(next)}", cancellationToken);
            objects.AddRange(
                page.Root.Objects("items")
                    .Select(item => new ApiDocument(item) { ApiVersion = resource.ApiVersion, Kind = resource.Kind })
            );
            next = page.Root.Text("metadata", "continue");
        } while (next.Length > 0);

        return objects;
    }

    /// <summary>Every served group version, with each group's preferred one first.</summary>
    internal async Task<List<GroupVersion>> VersionsAsync(CancellationToken cancellationToken)
    {
        var groups = (await GetAsync("/apis", cancellationToken)).Root.Objects("groups");
        var versions = groups.SelectMany(entry =>
            entry.Objects("versions").Prepend(entry.GetObject("preferredVersion"))
        );
        return
        [
            .. versions
                .Select(version => version.Text("groupVersion"))
                .Prepend("v1")
                .Distinct()
                .Select(GroupVersion.Of),
        ];
    }

    /// <summary>The resources of a group version that can be listed and created.</summary>
    internal async Task<List<ResourceInfo>> ResourcesAsync(GroupVersion version, CancellationToken cancellationToken)
    {
        var list = await GetAsync(version.Group.Length == 0 ? "/api/v1" : $"/apis/{version}", cancellationToken);
        return
        [
            .. from entry in list.Root.Objects("resources")
            where entry.Strings("verbs").Contains("list") && entry.Strings("verbs").Contains("create")
            select new ResourceInfo(
                version.Group,
                version.Version,
                entry.Text("kind"),
                entry.Text("name"),
                entry.GetBoolean("namespaced") == true
            ),
        ];
    }
}
