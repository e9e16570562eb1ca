using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Schema;
using Trireme.Client;
using Trireme.Import.Reading;
using Trireme.Storage.InMemory;
using Trireme.TestKit.Client;

namespace Trireme.Import.Tests;

/// <summary>An in-process API server. Objects are named by kind, and are in the namespace "shop" by default.</summary>
public sealed class Cluster : IAsyncDisposable
{
    public Cluster() =>
        Client = ApiClient.Create(Server.Options, NullLoggerFactory.Instance, TimeProvider.System, "test");

    public TestApiServer Server { get; } = new(new InMemoryStore(), TimeSpan.FromHours(24));

    public ApiClient Client { get; }

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    /// <summary>Applies the fields on the server, without force, as Helm 4 does.</summary>
    public async Task<ApiDocument> ApplyAsync(string kind, string name, string fields = "")
    {
        var body = YamlDocuments.Parse($"{{kind: {kind}, apiVersion: {ResourceOf(kind).ApiVersion}, {fields}}}");
        body.Metadata.Name = name.Split('/')[^1];
        return await PatchAsync($"{PathOf(kind, name)}?fieldManager=helm", body, "application/apply-patch+yaml");
    }

    public Task<ApiDocument> EditAsync(string kind, string name, string fields, string subresource = "") =>
        PatchAsync(
            PathOf(kind, name) + subresource,
            YamlDocuments.Parse($"{{{fields}}}"),
            "application/merge-patch+json"
        );

    /// <summary>Also removes the finalizers, as the controllers would.</summary>
    public async Task DeleteAsync(string kind, string name)
    {
        using var response = await Client.SendAsync(HttpMethod.Delete, PathOf(kind, name), null, null, Stop);
        await ApiReader.ReadAsync(response, Stop);
        if (kind != "Namespace" && await FindAsync(kind, name) is not null)
        {
            await EditAsync(kind, name, "metadata: {finalizers: null}");
        }
    }

    public Task<ApiDocument?> FindAsync(string kind, string name) =>
        new ApiReader(Client).FindAsync(PathOf(kind, name), Stop);

    public async Task<string?> FieldAsync(string kind, string name, params string[] path)
    {
        var value = (await new ApiReader(Client).GetAsync(PathOf(kind, name), Stop)).Find(path);
        return value?.AsString() ?? value?.ToString();
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await Server.DisposeAsync();
    }

    private async Task<ApiDocument> PatchAsync(string path, ApiDocument body, string type)
    {
        using var response = await Client.SendAsync(HttpMethod.Patch, path, body.ToUtf8(), type, Stop);
        return await ApiReader.ReadAsync(response, Stop);
    }

    private static string PathOf(string kind, string name) =>
        name.Split('/') is [var space, var rest]
            ? ResourceOf(kind).Path(space, rest)
            : ResourceOf(kind).Path("shop", name);

    public static ResourceInfo ResourceOf(string kind) =>
        BuiltInResources.All.FirstOrDefault(r => r.Kind == kind) is { } found
            ? new(found.Group, found.Version, kind, found.Plural, found.Namespaced)
            : new("example.org", "v1", "Database", "databases", true);
}
