using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.ApiServer.Registry;
using Trireme.ApiServer.Tests.Registry;
using Trireme.ApiServer.Trash;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Trash;

/// <summary>Several API servers share a datastore with a quota of 256 MiB, as in tests/system/ageing.</summary>
public sealed class FullTrashTests : IAsyncDisposable
{
    private const long UsableBytes = (256L << 20) * 9 / 10;
    private const long TrashBytes = UsableBytes / 16;
    private const int BulkBytes = 600 << 10;
    private const int NamespaceWorkers = 10;

    private static readonly TimeSpan s_retention = TimeSpan.FromHours(24);

    private readonly InMemoryStore _store = new();
    private readonly List<RegistryHarness> _servers = [];
    private readonly TrashStore _trash;

    public FullTrashTests() => _trash = new(_store, "/registry/", s_retention, TimeProvider.System);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _servers)
        {
            await server.DisposeAsync();
        }

        await _store.DisposeAsync();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(4)]
    [InlineData(NamespaceWorkers)]
    public async Task As_many_namespaces_stay_as_fit_although_deletions_are_interrupted(int interrupted)
    {
        RegistryHarness[] servers = [StartServer(), StartServer(), StartServer()];
        var formerLeader = StartServer();
        formerLeader.Term = new LeaseTerm("kube-system", "kube-controller-manager", 0, "former");
        await EmptyAsync(servers, await CreateAndDeleteAsync(servers[0], "earlier"));
        var names = await CreateAndDeleteAsync(servers[0], "latest");

        await EmptyAsync(servers, names[..^NamespaceWorkers]);
        foreach (var name in names.TakeLast(interrupted))
        {
            (await formerLeader.DeleteAsync($"/api/v1/namespaces/{name}/configmaps/bulk")).Demand(409);
        }

        await EmptyAsync(servers, names[^NamespaceWorkers..]);

        var copies = await _trash.ListAsync("", Token).ToListAsync(Token);
        var complete = copies
            .GroupBy(copy => copy.Document.Metadata.Namespace ?? copy.Document.Metadata.Name)
            .Where(owned => owned.DistinctBy(copy => copy.Document.Kind).Count() == 3)
            .Select(owned => owned.Key);
        Assert.Equal(TrashBytes / BulkBytes, complete.Intersect(names).Count());
        var stored = await _trash.ScanAsync("", Token).ToListAsync(Token);
        Assert.InRange(stored.Sum(copy => (long)copy.Value.Length), 1, TrashBytes);
    }

    [Theory]
    [InlineData(UsableBytes * 9 / 10, new[] { "PersistentVolumeClaim", "PersistentVolume" })]
    [InlineData(UsableBytes, new string[] { })]
    public async Task A_volume_is_kept_for_as_long_as_the_datastore_takes_ordinary_writes(long used, string[] kept)
    {
        const string Shop = "/api/v1/namespaces/shop";
        var writer = await StartServer().WithNamespaceAsync("shop");
        var claim = await writer.MakeAsync(
            $"{Shop}/persistentvolumeclaims",
            "metadata: {name: data}\nspec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"
        );
        var volume = await writer.MakeAsync(
            "/api/v1/persistentvolumes",
            $$"""
            metadata: {name: pv}
            spec:
              accessModes: [ReadWriteOnce]
              capacity: {storage: 1Gi}
              persistentVolumeReclaimPolicy: Delete
              claimRef: {namespace: shop, name: data, uid: '{{claim.Demand().Text("metadata.uid")}}'}
              csi: {driver: example.org, volumeHandle: x}
            """
        );
        volume.Demand();
        var server = StartServer(used);
        await CatchUpAsync();
        await Eventually.HoldsAsync(
            async () =>
            {
                (await writer.PostAsync($"{Shop}/configmaps", """{"metadata":{"name":"probe"}}""")).Demand();
                (await server.DeleteAsync($"{Shop}/configmaps/probe")).Demand();
                return server.Warnings.Count > 0;
            },
            "other objects are not kept"
        );

        foreach (var path in new[] { $"{Shop}/persistentvolumeclaims/data", "/api/v1/persistentvolumes/pv" })
        {
            (await server.DeleteAsync(path)).Demand();
            (await server.MergeAsync(path, """{"metadata":{"finalizers":null}}""")).Demand();
        }

        var records = await _trash.ListAsync("persistentvolume", Token).ToListAsync(Token);
        Assert.Equal(kept, records.Select(record => record.Document.Kind).Distinct());
    }

    private RegistryHarness StartServer(long usedBytes = 0)
    {
        var space = new StoreSpace(UsableBytes, _ => Task.FromResult(usedBytes));
        _servers.Add(new(_store, options: new() { TrashRetention = s_retention, StoreSpace = space }));
        return _servers[^1];
    }

    private async Task CatchUpAsync()
    {
        foreach (var server in _servers)
        {
            await server.Registry.WaitUntilCurrentAsync("", "namespaces", Token);
        }
    }

    private async Task<List<string>> CreateAndDeleteAsync(RegistryHarness server, string prefix)
    {
        var names = Enumerable.Range(1, 25).Select(number => $"{prefix}-{number}").ToList();
        var bulk = $$"""{"metadata":{"name":"bulk"},"data":{"bulk":"{{new string('x', BulkBytes)}}"} }""";
        foreach (var name in names)
        {
            await server.WithNamespaceAsync(name);
            (await server.PostAsync($"/api/v1/namespaces/{name}/configmaps", bulk)).Demand();
            (await server.DeleteAsync($"/api/v1/namespaces/{name}")).Demand();
        }

        await CatchUpAsync();
        return names;
    }

    // Plays the namespace controller's workers. After each batch, all servers sweep at once.
    private async Task EmptyAsync(RegistryHarness[] servers, List<string> names)
    {
        foreach (var batch in names.Chunk(NamespaceWorkers))
        {
            await Task.WhenAll(
                batch.Select((name, index) => Task.Run(() => EmptyAsync(servers[index % servers.Length], name), Token))
            );
            await Task.WhenAll(servers.Select(_ => Task.Run(SweepAsync, Token)));
        }
    }

    private static async Task EmptyAsync(RegistryHarness server, string name)
    {
        (await server.DeleteAsync($"/api/v1/namespaces/{name}/configmaps")).Demand();
        (await server.DeleteAsync($"/api/v1/namespaces/{name}/serviceaccounts")).Demand();
    }

    private Task<long> SweepAsync() =>
        new TrashKeeper(
            _trash,
            _servers[0].Registry,
            TrashBytes,
            _ => true,
            TimeProvider.System,
            NullLogger.Instance
        ).SweepAsync(TrashBytes, Token);
}
