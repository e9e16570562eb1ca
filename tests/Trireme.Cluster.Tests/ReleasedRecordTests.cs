using System.IO.Compression;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Cluster.Applications;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Turns;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.Tests.Released;

namespace Trireme.Cluster.Tests;

/// <summary>The settings, rollouts, timelines and cluster files of released binaries are read without loss.</summary>
public sealed class ReleasedRecordTests : IDisposable
{
    private readonly TempDirectory _folder = new();

    public static TheoryData<string> Releases() => ["0.3.0", "0.4.0"];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task Cluster_settings_keep_every_field_and_need_no_new_rollout(string release)
    {
        ReleasedArchive.Unpack(release, "machine", _folder.Path);
        await using var api = new TestApi();
        var ofServers = api.Seed(ModelJson.Read<Secret>(Recorded("secrets", "trireme-settings")));
        var ofNodes = api.Seed(ModelJson.Read<Secret>(Recorded("secrets", "trireme-node-settings")));
        var local = new LocalSettings(new MachineDirectory(_folder["data"]));

        var settings = (await SettingsSecret.OfServers(api).ReadAsync(Token))!;
        var nodeSettings = (await SettingsSecret.OfNodes(api).ReadAsync(Token))!;

        Assert.Equal(("77", "66"), (settings.Current.Values["maxPods"], settings.Previous!.Values["maxPods"]));
        AssertKept(Encoding.UTF8.GetString(ofServers.Data!["settings.json"]), settings.ToJson());
        AssertKept(Encoding.UTF8.GetString(ofNodes.Data!["settings.json"]), nodeSettings.ToJson());
        AssertKept(
            Text("data/settings.json"),
            JsonSerializer.Serialize(local.Load(), SettingsJson.Default.AppliedSettings)
        );
        Assert.Empty(local.Plan(settings.Current).Changed);
        Assert.Equal("66", local.Plan(settings.Previous).Config.ValueOf("maxPods"));
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task A_rollout_and_a_machines_turn_keep_every_field(string release)
    {
        ReleasedArchive.Unpack(release, "machine", _folder.Path);
        await using var api = new TestApi();
        var map = api.Seed(ModelJson.Read<ConfigMap>(Recorded("configmaps", "trireme-rollout")));
        var node = ModelJson.Read<Node>(Recorded("nodes", "server-1"));

        var rollouts = (await new RolloutStore(api).LoadAsync(Token)).Record;
        var turn = TurnJson.TryRead(Text("data/turn.json"), TurnJson.Default.LocalTurn)!;

        Assert.Equal(RolloutState.Done, rollouts.Latest!.State);
        AssertKept(map.Data!["rollouts"], rollouts.ToJson());
        AssertKept(Text("data/turn.json"), JsonSerializer.Serialize(turn, TurnJson.Default.LocalTurn));
        AssertKept(
            node.Metadata.Annotations!["trireme.dev/turn"],
            JsonSerializer.Serialize(TurnReport.Of(node)!, TurnJson.Default.TurnReport)
        );
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public void A_cluster_file_keeps_its_meaning(string release)
    {
        ReleasedArchive.Unpack(release, "cluster", _folder.Path);
        string[] hosts =
        [
            "server-1 Server root@192.0.2.11: Present Deb /var/lib/trireme zone=a",
            "server-2 Server admin@192.0.2.12:2222 Present Rpm /var/lib/trireme zone=b",
            "witness Witness office-pi: Present Tarball /srv/trireme zone=c",
            "worker-1 Worker 192.0.2.21: Present  /var/lib/trireme advertiseAddress=192.0.2.21,maxPods=200",
            "worker-2 Worker 192.0.2.22: Absent  /var/lib/trireme ",
            "worker-3 Worker 192.0.2.23: Lost  /var/lib/trireme ",
        ];

        var cluster = ClusterFileReader.Read(Text("cluster.yaml"), "cluster.yaml", _folder.Path);

        Assert.Equal(("shop", _folder["releases/current"]), (cluster.Name, cluster.Release));
        Assert.Equal(_folder["release.pub"], cluster.PublicKey);
        Assert.Equal(
            $"auditPolicy={Text("policy.yaml")},maxPods=60,snapshotTarget=,virtualIP=192.0.2.10",
            DescribeSettings(cluster.Settings)
        );
        Assert.Equal(hosts, cluster.Hosts.Select(DescribeHost));
        Assert.All(cluster.Hosts, host => Assert.Equal(_folder["ssh-config"], host.Ssh.ConfigFile));
    }

    [Theory]
    [MemberData(nameof(ReleasedArchive.Since040), MemberType = typeof(ReleasedArchive))]
    public void A_cluster_file_keeps_its_sections_and_applications(string release)
    {
        ReleasedArchive.Unpack(release, "cluster", _folder.Path);
        string[] sections =
        [
            "dns.coredns/NodeHosts=192.0.2.11 server-1\n",
            "dns.custom/corp.server=corp.example.org {\n  forward . 192.0.2.53\n}\n",
            "failover.connectionDraining=false",
            "failover.fastFailover=false",
            "failover.rebalancing=false",
            "failover.surgeDrains=false",
            "loadBalancer.addresses=192.0.2.200-192.0.2.249",
            "storage.allowLowMemory=true",
            "storage.enabled=true",
        ];
        (string?, DiskSpec)[] disks =
        [
            ("server-1", new(null, 100L << 30, null)),
            ("server-2", new(null, 50L << 30, "/srv/osd")),
            ("worker-1", new("/dev/disk/by-id/example", 0, null)),
        ];

        var cluster = ClusterFileReader.Read(Text("cluster.yaml"), "cluster.yaml", _folder.Path);

        Assert.True(cluster.ResetsRemovedKeys);
        Assert.Equal(["notifyWebhook"], cluster.FromCluster);
        Assert.Empty(sections.Except(cluster.Sections.Select(value => $"{value.Key}={value.Value}")));
        Assert.Equal(
            disks,
            cluster
                .Sections.Where(value => FileKey.HostOf(value.Key) is not null)
                .Select(value => (FileKey.HostOf(value.Key), DiskSpec.Parse(value.Value)))
        );
        Assert.Equal(Text("release.pub").Trim(), Assert.Single(cluster.TrustedKeys).Pem.Trim());
        var chart = Assert.IsType<ChartApplication>(cluster.Applications[0]);
        Assert.Equal(
            ("store", "kept", "store", "https://charts.example.org", "1.2.3", _folder["values.yaml"]),
            (chart.Name, chart.Namespace, chart.Chart, chart.Repository, chart.Version, Assert.Single(chart.Values))
        );
        Assert.Equal(new ManifestApplication(_folder["objects.yaml"], "kept"), cluster.Applications[1]);
    }

    [Theory]
    [MemberData(nameof(ReleasedArchive.Since040), MemberType = typeof(ReleasedArchive))]
    public void A_timeline_keeps_every_entry_and_field(string release)
    {
        ReleasedArchive.Unpack(release, "machine", _folder.Path);
        var (recorded, rewritten) = (
            ModelJson.Read<ConfigMap>(Recorded("configmaps", TimelineRecord.Name)),
            new ConfigMap()
        );

        var timeline = TimelineRecord.Of(recorded)!;
        timeline.WriteTo(rewritten);

        Assert.Contains(timeline.Entries, entry =>
            entry is { Type: TimelineEntry.Outage, Subject.Namespace: "kept", Until: not null }
        );
        Assert.Contains(timeline.Entries, entry => entry is { Type: TimelineEntry.Change, Subject.Namespace: "kept" });
        AssertKept(JsonOf(recorded), JsonOf(rewritten));

        static string JsonOf(ConfigMap map)
        {
            using var reader = new StreamReader(
                new GZipStream(new MemoryStream(map.BinaryData![TimelineRecord.Key]), CompressionMode.Decompress)
            );
            return reader.ReadToEnd();
        }
    }

    public void Dispose() => _folder.Dispose();

    private static string DescribeHost(HostSpec host) =>
        $"{host.Name} {host.Role} {host.Ssh}:{host.Ssh.Port} {host.Presence} {host.Format} {host.DataDirectory} "
        + DescribeSettings(host.Settings);

    private static string DescribeSettings(IReadOnlyDictionary<string, string> settings) =>
        string.Join(',', settings.Select(setting => $"{setting.Key}={setting.Value}").Order(StringComparer.Ordinal));

    // A later version may add fields.
    private static void AssertKept(string recorded, string rewritten) =>
        Assert.Empty(Values(JsonNode.Parse(recorded)).Except(Values(JsonNode.Parse(rewritten))));

    private static IEnumerable<string> Values(JsonNode? node) =>
        node switch
        {
            null => [],
            JsonObject properties => properties.SelectMany(property => Values(property.Value)),
            JsonArray items => items.SelectMany(Values),
            _ => [$"{node.GetPath()}={node.ToJsonString()}"],
        };

    private string Text(string path) => File.ReadAllText(_folder[path]);

    private byte[] Recorded(string resource, string name)
    {
        var items = JsonNode.Parse(Text("objects.json"))![$"/api/v1/{resource}"]!.AsArray();
        var found = items.Single(item => (string?)item!["metadata"]!["name"] == name)!;
        found["metadata"]!.AsObject().Remove("resourceVersion");
        return Encoding.UTF8.GetBytes(found.ToJsonString());
    }
}
