using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Volumes.Tests.Operations;

namespace Trireme.Volumes.Tests.Members;

/// <summary>Runs alone, because it revokes the key of every node that it does not list.</summary>
[Collection(nameof(HealthReporterTests))]
public sealed class NodeKeysTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_key_ends_with_its_machine_or_node_and_survives_a_restore()
    {
        var cluster = await TestCeph.GetAsync();
        using var ceph = new CephClient(new(cluster.ConfigFile, "client.admin", cluster.AdminKeyring));
        var time = new FakeTimeProvider();
        var keys = new NodeKeys(ceph, time, NullLogger.Instance);
        var name = TestCeph.UniqueName("leaving");

        var first = await KeyAfterAsync(Machine("first"));
        var second = await KeyAfterAsync(Machine("second"));
        Assert.NotEqual(first, second);

        // A snapshot may lack the Node, or have its earlier machine.
        Assert.Equal(second, await KeyAfterAsync());
        Assert.Equal(second, await KeyAfterAsync(Machine("first")));

        Assert.Equal(second, await KeyAfterAsync());
        Assert.NotEqual(second, await KeyAfterAsync());

        StorageNode Machine(string id) => new(name, null, true, new(id, "", "::1", [], [], []));

        async Task<string> KeyAfterAsync(params StorageNode[] nodes)
        {
            time.Advance(TimeSpan.FromMinutes(1));
            await keys.RevokeUnusedAsync(nodes, Token);
            return await keys.GetAsync(CephDirectory.ClientEntity(name), Token);
        }
    }
}
