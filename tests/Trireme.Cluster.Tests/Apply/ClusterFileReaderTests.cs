using Trireme.Cluster.Applications;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Ssh;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Apply;

public class ClusterFileReaderTests
{
    private const string Valid = """
        apiVersion: trireme.dev/v1alpha1
        kind: Cluster
        name: shop
        release: release
        settings: {virtualIP: 192.0.2.10, maxPods: 60}
        hosts:
          - {name: b, role: worker, ssh: alias, settings: {maxPods: 200}}
          - {name: a, role: server, ssh: "admin@192.0.2.11:2222", zone: 007}
        """;

    [Fact]
    public void Hosts_are_ordered_by_name_and_paths_start_at_the_file()
    {
        var file = Read(Valid);

        Assert.Equal("/base/release", file.Release);
        Assert.Equal(["a", "b"], file.Hosts.Select(host => host.Name));
        Assert.Equal(new SshTarget("192.0.2.11") { User = "admin", Port = 2222 }, file.Hosts[0].Ssh);
        var (server, worker) = (ConfigOf(file, 0), ConfigOf(file, 1));
        Assert.Equal("007", server.Zone);
        Assert.Equal("192.0.2.10", server.VirtualIP?.ToString());
        Assert.Equal("200", worker.MaxPods);

        // In config.yaml it would hide every later change of the cluster's default.
        Assert.Null(server.MaxPods);
    }

    [Theory]
    [InlineData("kind: Cluster", "kind: MachineConfig", "and kind Cluster")]
    [InlineData("name: shop", "name: ../shop", "line 3: name \"../shop\" must be")]
    [InlineData("name: shop", "name: shop\nname: other", "line 4: duplicate key")]
    [InlineData("name: shop", "name: shop\npublicKey:", "line 4: publicKey must be one line")]
    [InlineData("name: shop", "name: shop\npodCIDR: x", "move it under settings")]
    [InlineData("release: release", "", "release is missing")]
    [InlineData("name: shop", "name: shop\napplications: argo", "line 4: applications must be a list")]
    [InlineData("name: shop", "name: shop\napplications: [{manifests: gone.yaml}]", "/base/gone.yaml does not exist")]
    [InlineData("name: shop", "name: shop\napplications: [{name: a, chart: oci://x.test/a}]", "needs a version")]
    [InlineData("name: shop", "name: shop\napplications: [{name: --a, chart: /, values: a}]", "values must be a list")]
    [InlineData("name: shop", "name: shop\napplications: [{name: --a, chart: /}]", "name \"--a\" must be")]
    [InlineData("name: shop", "name: shop\napplications: [{name: a, chart: /}, {name: a, chart: /}]", "two releases")]
    [InlineData("name: shop", "name: shop\napplications: [{name: a, chart: /, timeout: 600}]", "must be a duration")]
    [InlineData("name: shop", "name: shop\napplications: [{name: a, chart: /, timeout: 0s}]", "from 1s to 24h")]
    [InlineData("name: b", "name: a", "line 8: two hosts are named a")]
    [InlineData("role: worker", "role: 1", "line 7: role \"1\" must be one of server, worker, witness")]
    [InlineData("role: worker", "role: worker, stat: absent", "line 7: unknown field \"stat\"")]
    [InlineData("role: worker", "role: worker, dataDir: data", "absolute path")]
    [InlineData("role: server", "role: server, state: absent", "at least one host must be a server")]
    [InlineData("ssh: alias", "ssh: alias -v", "line 7: ssh must be")]
    [InlineData("zone: 007", "zone: a b", "line 8: zone")]
    [InlineData("maxPods: 60", "maxpods: 60", "did you mean \"maxPods\"")]
    [InlineData("maxPods: 60", "advertiseAddress: 192.0.2.1", "settings of a host")]
    [InlineData("maxPods: 60", "podCIDR: 192.0.0.0/16", "is inside podCIDR")]
    [InlineData("maxPods: 200", "podCIDR: 10.0.0.0/16", "the cluster's settings")]
    [InlineData("{maxPods: 200}", "[maxPods]", "settings must be a mapping")]
    [InlineData("hosts:", "hosts:\n  - text", "hosts must be a list of mappings")]
    [InlineData("name: shop", "name: shop\nstorage: true", "line 4: storage must be a mapping with enabled")]
    [InlineData("name: shop", "name: shop\nstorage: {enable: true}", "line 4: unknown field \"enable\"")]
    [InlineData("name: shop", "name: shop\nfailover: {rebalancing: 1}", "rebalancing: must be true or false")]
    [InlineData("name: shop", "name: shop\nloadBalancer: {addresses: []}", "addresses: the value is empty")]
    [InlineData("name: shop", "name: shop\nloadBalancer: {addresses: 192.0.2.9-1}", "is not an IP address")]
    [InlineData("name: shop", "name: shop\ndns: {custom: {a.server: \"a {\"}}", "line 4: dns.custom: a.server")]
    [InlineData("name: shop", "name: shop\ndns: {custom: {a@b: loop}}", "must be a name such as")]
    [InlineData("name: shop", "name: shop\ntrust: {keys: [release.pub]}", "is not a PEM public key")]
    [InlineData("name: shop", "name: shop\ntrust: {keys: [null]}", "must not be empty")]
    [InlineData("role: worker", "role: worker, disks: [/dev/sdb]", "line 7: disks: each disk must be")]
    [InlineData("role: worker", "role: worker, disks: [{device: /dev/sdb, wipe: true}]", "never overwrites")]
    [InlineData("role: worker", "role: worker, disks: [{device: /a}, {device: /a}]", "/a is listed twice")]
    [InlineData("role: worker", "role: worker, disks: [{size: 50}]", "size must be from 2Gi")]
    [InlineData("role: worker", "role: witness, disks: [{size: 5Gi}]", "a witness cannot have disks")]
    [InlineData("maxPods: 60", "maxPods: {from: cluster}", "must be one value")]
    public void A_mistake_is_named(string text, string mistake, string expected) =>
        Assert.Contains(
            expected,
            Assert.Throws<ConfigurationException>(() => Read(Edited(text, mistake))).Message,
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData("maxPods: 60", "httpProxy: \"ftp://user:hunter2@proxy\"")]
    [InlineData("ssh: alias", "ssh: \"user:hunter2@alias\"")]
    public void An_error_does_not_repeat_a_password(string text, string mistake) =>
        Assert.DoesNotContain(
            "hunter2",
            Assert.Throws<ConfigurationException>(() => Read(Edited(text, mistake))).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void A_value_comes_from_a_file_and_null_restores_a_default()
    {
        using var folder = new TempDirectory();
        File.WriteAllText(folder["proxy"], "http://user:secret@proxy:3128\n");

        var file = ClusterFileReader.Read(
            Edited("maxPods: 60", "httpProxy: {file: proxy}, maxPods: null"),
            "cluster.yaml",
            folder.Path
        );

        Assert.Equal("http://user:secret@proxy:3128", ConfigOf(file, 0).HttpProxy);
        Assert.Equal("", file.Settings["maxPods"]);
    }

    [Theory]
    [InlineData("ingress: yes, overlay: auto, snapshotKeepFor: 365d, podCIDR: null")]
    [InlineData("ingress: no, podCIDR: 10.7.0.0/16", "ingress", "podCIDR")]
    public void Defaults_and_other_spellings_are_no_difference(string settings, params string[] expected)
    {
        var present = ConfigOf(Read(Valid), 0) with { AdvertiseAddress = System.Net.IPAddress.Parse("192.0.2.11") };
        var file = Read(Edited("maxPods: 60", settings));

        Assert.Equal(expected, HostAgent.DifferingSettings(present, file.MachineDocument(file.Hosts[0])));
    }

    [Theory]
    [InlineData("", 5)]
    [InlineData(", timeout: 1h30m", 90)]
    public void A_chart_has_a_timeout(string field, int minutes)
    {
        var file = Read($"{Valid}\napplications: [{{name: a, chart: /{field}}}]");

        Assert.Equal(minutes, Assert.IsType<ChartApplication>(file.Applications[0]).Timeout.TotalMinutes);
    }

    private static string Edited(string text, string other) => Valid.Replace(text, other, StringComparison.Ordinal);

    private static ClusterFile Read(string yaml) => ClusterFileReader.Read(yaml, "cluster.yaml", "/base");

    private static MachineConfig ConfigOf(ClusterFile file, int host) =>
        MachineConfig.ParseWishes(file.MachineDocument(file.Hosts[host]), "test");
}
