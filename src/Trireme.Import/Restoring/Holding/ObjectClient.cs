using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Client;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>Requests about objects of any kind. A refusal is an <see cref="ApiException"/>.</summary>
internal sealed class ObjectClient(IApiClient client)
{
    private const string Json = "application/json";

    public ApiReader Reader { get; } = new(client);

    public async Task<List<ImportItem>> ListAsync(
        ResourceInfo resource,
        string? space,
        CancellationToken cancellationToken
    ) =>
        (await Reader.ListAsync(resource, space, "", cancellationToken)).ConvertAll(document => new ImportItem(
            resource,
            document
        ));

    public Task CreateAsync(ResourceInfo resource, ApiDocument body, CancellationToken cancellationToken) =>
        SendAsync(HttpMethod.Post, resource.Path(body.Metadata.Namespace), body.ToUtf8(), Json, cancellationToken);

    public Task ReplaceAsync(string path, ApiDocument body, CancellationToken cancellationToken) =>
        SendAsync(HttpMethod.Put, path, body.ToUtf8(), Json, cancellationToken);

    public Task PatchAsync(string path, ApiObject patch, CancellationToken cancellationToken) =>
        SendAsync(HttpMethod.Patch, path, patch.ToUtf8(), "application/merge-patch+json", cancellationToken);

    /// <summary>An object that is already gone is not an error.</summary>
    public async Task DeleteAsync(string path, DeleteRequest request, CancellationToken cancellationToken)
    {
        try
        {
            await SendAsync(HttpMethod.Delete, path, request.ToUtf8(), Json, cancellationToken);
        }
        catch (ApiException error) when (error.IsNotFound)
        {
            // As wanted.
        }
    }

    /// <summary>Deletes this object with what it owns, but not a later one of its name.</summary>
    public async Task DeleteAsync(ImportItem live, CancellationToken cancellationToken)
    {
        if (live.Source.Metadata.IsTerminating)
        {
            return;
        }

        try
        {
            // A Job must outlast its pods, or nothing would show whose they are.
            var propagation = live.Kind == "Job" ? "Foreground" : "Background";
            await DeleteAsync(live.Path, new(null, propagation, live.Source.Metadata.Uid), cancellationToken);
        }
        catch (ApiException error) when (error.IsConflict)
        {
            // A new object has its name.
        }
    }

    private async Task SendAsync(
        HttpMethod method,
        string path,
        byte[] body,
        string contentType,
        CancellationToken cancellationToken
    )
    {
        using var response = await client.SendAsync(method, path, body, contentType, cancellationToken);
        await ApiReader.ReadAsync(response, cancellationToken);
    }
}
