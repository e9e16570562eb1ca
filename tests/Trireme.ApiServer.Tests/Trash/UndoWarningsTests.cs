using Trireme.Api.Volumes;
using Trireme.ApiServer.Registry;
using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Trash;

public sealed class UndoWarningsTests : IAsyncDisposable
{
    private const string Shop = "/api/v1/namespaces/shop";

    // The trash gets a sixteenth: 1 MiB.
    private readonly RegistryHarness _api = new(
        options: new()
        {
            TrashRetention = TimeSpan.FromHours(24),
            StoreSpace = new StoreSpace(16 << 20, _ => Task.FromResult(0L)),
        }
    );

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    [Theory]
    [InlineData("other.example.org", "Delete", 1)]
    [InlineData("other.example.org", "Retain", 0)]
    [InlineData(ReplicatedStorage.Driver, "Delete", 0, 79)]
    [InlineData(ReplicatedStorage.Driver, "Delete", 1, 80)]
    public async Task Data_that_the_trash_cannot_keep_is_named(
        string driver,
        string policy,
        int warnings,
        int percent = 0
    )
    {
        var report = new StorageReport(TimeProvider.System.GetUtcNow()) { Usage = new(1, 1, percent, 90) };
        await _api.WithNamespaceAsync("kube-system");
        await CreateAsync(
            "/api/v1/namespaces/kube-system/configmaps",
            $"metadata:\n  name: {ReplicatedStorage.StatusConfigMap}\ndata:\n  report: '{report.ToJson()}'"
        );
        await _api.WithNamespaceAsync("shop");
        await CreateAsync(
            "/api/v1/persistentvolumes",
            $$"""
            metadata: {name: pv}
            spec:
              accessModes: [ReadWriteOnce]
              capacity: {storage: 1Gi}
              persistentVolumeReclaimPolicy: {{policy}}
              csi: {driver: {{driver}}, volumeHandle: x}
            """
        );
        await CreateAsync(
            Shop + "/persistentvolumeclaims",
            """
            metadata: {name: orders}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeName: pv}
            """
        );

        foreach (var path in (string[])[Shop + "?dryRun=All", Shop + "/persistentvolumeclaims/orders", Shop])
        {
            (await _api.DeleteAsync(path)).Demand();

            Assert.Equal(warnings, _api.Warnings.Count);
            Assert.All(_api.Warnings, text => Assert.Contains("erased: orders", text, StringComparison.Ordinal));
        }
    }

    [Theory]
    [InlineData("False", 0)]
    [InlineData("True", 1)]
    public async Task A_local_volume_is_named_if_its_node_has_disk_pressure(string pressure, int warnings)
    {
        await _api.WithNamespaceAsync("shop");
        await CreateAsync(
            "/api/v1/nodes",
            $"metadata:\n  name: n1\nstatus:\n  conditions: [{{type: DiskPressure, status: '{pressure}'}}]"
        );
        await CreateAsync(
            "/api/v1/persistentvolumes",
            $$"""
            metadata:
              name: pv
              annotations: { {{LocalVolumes.ProvisionedBy}}: {{LocalVolumes.Provisioner}}, {{VolumeClaims.SelectedNode}}: n1}
            spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, persistentVolumeReclaimPolicy: Delete, hostPath: {path: /tmp/x} }
            """
        );
        await CreateAsync(
            Shop + "/persistentvolumeclaims",
            """
            metadata: {name: orders}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeName: pv}
            """
        );

        (await _api.DeleteAsync(Shop)).Demand();

        Assert.Equal(warnings, _api.Warnings.Count);
    }

    [Theory]
    [InlineData(400, 0)]
    [InlineData(600, 1)]
    public async Task A_namespace_that_may_not_fit_gets_a_warning(int kibibytes, int warnings)
    {
        await _api.WithNamespaceAsync("shop");
        await CreateAsync(
            Shop + "/configmaps",
            $"metadata:\n  name: large\ndata:\n  a: {new string('x', kibibytes << 10)}"
        );

        (await _api.DeleteAsync(Shop)).Demand();

        Assert.Equal(warnings, _api.Warnings.Count(text => text.Contains("undo", StringComparison.Ordinal)));
    }

    // The warnings come from the caches, and a list waits for those.
    private async Task CreateAsync(string path, string yaml)
    {
        (await _api.MakeAsync(path, yaml)).Demand(201);
        (await _api.GetAsync(path)).Demand();
    }
}
