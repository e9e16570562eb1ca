using System.Net;
using System.Text.Json.Nodes;
using Trireme.Ceph;
using Trireme.Cluster;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Members;

public sealed class TuningTests
{
    [Theory]
    [InlineData(4, 1, 8, 896)]
    [InlineData(16, 2, 1000, 2048)]
    [InlineData(64, 1, 100, 1600)]
    [InlineData(256, 2, 4000, 4096)]
    public void An_osd_is_sized_by_its_machine_and_its_disk(long memoryGiB, int osds, long diskGiB, long targetMiB) =>
        Assert.Equal(targetMiB << 20, CephTuning.OsdMemory(memoryGiB << 30, osds, diskGiB << 30));

    [Fact]
    public async Task An_operator_overrides_our_defaults()
    {
        var token = TestContext.Current.CancellationToken;
        await using var cluster = new TestStorageCluster([CephDaemon.Monitor]);
        await cluster.RequestAsync(settings => settings);
        await cluster.UntilAsync("the server has its key", () => File.Exists(cluster.Machines["a"].Ceph.AdminKeyring));
        Assert.Equal("5", await GraceAsync());

        var change = new CephCommand("config set")
        {
            ["who"] = "global",
            ["name"] = "osd_heartbeat_grace",
            ["value"] = "20",
        };
        await cluster.Ceph.RunAsync(change, token);

        await Eventually.HoldsAsync(async () => await GraceAsync() == "20", "the monitor uses the operator's value");

        async Task<string> GraceAsync()
        {
            var query = new CephCommand("config get") { ["var"] = "osd_heartbeat_grace" };
            var answer = await AdminSocket.RunAsync(
                cluster.Machines["a"].Ceph.MonitorSocket,
                query,
                TimeSpan.FromSeconds(30),
                token
            );
            return $"{JsonNode.Parse(answer)!["osd_heartbeat_grace"]}";
        }
    }

    [Fact]
    public async Task A_metadata_server_evicts_dead_clients_although_an_osd_has_lagged()
    {
        using var temporary = new TempDirectory();
        var directory = new CephDirectory(new MachineDirectory(temporary.Path));
        var cluster = new CephCluster(Guid.NewGuid(), 1, [new("a", "127.0.0.1")]);
        var token = TestContext.Current.CancellationToken;
        var file = temporary["ceph.conf"];
        await File.WriteAllTextAsync(file, CephConfig.Render(directory, cluster, IPAddress.Loopback), token);

        string[] query = ["-c", file, "--name", "mds.a", "--show-config-value", "defer_client_eviction_on_laggy_osds"];
        var result = await new ChildProcess("ceph-conf", query, TimeSpan.FromMinutes(1)).RunAsync(token);

        Assert.Equal("false", result.Output.Trim());
    }

    // The first two versions run monitors, if the cluster exists.
    [Theory]
    [InlineData(false, "18.2.7 18.2.4 18.2.1", "")]
    [InlineData(false, "16.2.15 18.2.7 18.2.7", "0")]
    [InlineData(false, "19.2.3 19.2.3 19.2.6", "2")]
    [InlineData(true, "16.2.15 18.2.7 18.2.7", "")]
    [InlineData(true, "18.2.7 18.2.7 16.2.15", "2")]
    [InlineData(true, "16.2.15 16.2.15 19.2.3", "2")]
    [InlineData(true, "19.2.6 19.2.6 20.2.0", "2")]
    public void A_node_whose_version_cannot_join_is_found(bool exists, string versions, string refused)
    {
        var nodes = versions.Split(' ').Select(NodeWith).ToList();

        Assert.Equal(
            refused,
            string.Concat(
                nodes.Where(node => VersionCheck.FindMismatch(node, nodes) is not null).Select(node => node.Name)
            )
        );

        StorageNode NodeWith(string version, int index) =>
            new(
                $"{index}",
                "",
                true,
                new($"{index}", "", "::1", [], [], exists && index < 2 ? [new("mon", $"{index}")] : [])
                {
                    CephVersion = version,
                }
            );
    }
}
