using System.Net;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Supervision;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests;

public sealed class MachineConfigTests
{
    private static MachineConfig Config => new()
    {
        Name = "server-1",
        Zone = "zone-a",
        AdvertiseAddress = IPAddress.Parse("10.0.0.1"),
        VirtualIP = IPAddress.Parse("10.0.0.100"),
        EtcdMember = "server-1-0123456789ab",
        EtcdInitialCluster = "server-1-0123456789ab=https://10.0.0.1:2380",
        EtcdJoinsExisting = true,
        Components = ["containerd", "etcd"],
    };

    [Theory]
    [InlineData(MachineRole.Server, "16Gi")]
    [InlineData(MachineRole.Witness, "16Gi")]
    [InlineData(MachineRole.Worker, "8Gi")]
    public void What_was_saved_is_read_back(MachineRole role, string quota)
    {
        var saved = Config with { Role = role, EtcdQuota = quota, EtcdMember = role == MachineRole.Worker ? "" : Config.EtcdMember };
        var read = MachineConfig.Parse(saved.ToYaml(), "config.yaml");
        Assert.Equal(saved with { Components = [] }, read with { Components = [] });
        Assert.Equal(saved.Components, read.Components);
    }

    [Fact]
    public void Files_of_the_first_version_are_read()
    {
        const string Text = """
            apiVersion: trireme.dev/v1alpha1
            kind: MachineConfig
            name: "server-1"
            role: "server"
            zone: "zone-a"
            advertiseAddress: "10.0.0.1"
            virtualIP: "10.0.0.100"
            podCIDR: "10.244.0.0/16"
            schedulable: "false"
            etcdQuota: "16Gi"
            etcdMember: "server-1-0123456789ab"
            etcdJoinsExisting: "true"
            createdCluster: "false"
            components:
            - containerd
            - etcd
            """;
        var read = MachineConfig.Parse(Text, "config.yaml");
        Assert.Equal(("server-1", "zone-a", "16Gi", "10.244.0.0/16"), (read.Name, read.Zone, read.EtcdQuota, read.PodCidr));
        Assert.Equal((false, true, false), (read.Schedulable, read.EtcdJoinsExisting, read.CreatedCluster));
        Assert.Equal(["containerd", "etcd"], read.Components);
        Assert.Empty(MachineConfig.Parse(Text[..Text.IndexOf("- cont", StringComparison.Ordinal)], "config.yaml").Components);
    }

    [Fact]
    public void What_another_version_has_added_is_kept()
    {
        var read = MachineConfig.Parse(Config.ToYaml() + "future: 007\nmore: {a: [\"b: c\"]}\n", "config.yaml");
        var saved = (read with { Zone = "zone-b" }).ToYaml();
        Assert.Contains("future: \"007\"\n", saved, StringComparison.Ordinal);
        Assert.Contains("'b: c'", saved, StringComparison.Ordinal);
        Assert.Equal("zone-b", MachineConfig.Parse(saved, "config.yaml").Zone);
    }

    [Theory]
    [InlineData("")]
    [InlineData("kind: Pod")]
    [InlineData("kind: MachineConfig\nname: x\nrole: king\nadvertiseAddress: 10.0.0.1")]
    [InlineData("kind: MachineConfig\nname: x\nrole: server\nadvertiseAddress: nowhere")]
    [InlineData("a: [1, 2")]
    public void A_damaged_file_is_named_in_the_error(string yaml) =>
        Assert.StartsWith("config.yaml is damaged (", Assert.Throws<ConfigurationException>(() => MachineConfig.Parse(yaml, "config.yaml")).Message);

    [Fact]
    public void A_joining_machine_takes_over_the_settings_of_the_cluster_and_keeps_its_own()
    {
        var cluster = Config with { PodCidr = "10.77.0.0/16", ServiceCidr = "10.78.0.0/16" };
        var joined = (Config with { Name = "server-2", VirtualIP = null }).WithClusterYaml(cluster.ToClusterYaml());
        Assert.Equal(("server-2", "10.77.0.0/16", cluster.VirtualIP), (joined.Name, joined.PodCidr, joined.VirtualIP));
        Assert.Equal(IPAddress.Parse("10.78.0.10"), joined.ClusterDns);
    }

    [Theory]
    [InlineData("podCIDR: 10.201.0.0/16 accept")]
    [InlineData("serviceCIDR: everywhere")]
    [InlineData("virtualIP: 10.0.0.256")]
    [InlineData("controlPlaneEndpoint: api.example.org")]
    [InlineData("clusterDomain: a b")]
    public void Settings_of_the_cluster_that_are_not_what_they_say_are_refused(string yaml) =>
        Assert.StartsWith(yaml.Replace(": ", ": invalid value \"", StringComparison.Ordinal), Assert.Throws<ConfigurationException>(() => Config.WithClusterYaml(yaml)).Message);

    [Fact]
    public void The_quota_of_the_store_is_the_same_on_every_server_unless_somebody_changes_it()
    {
        var cluster = Config with { EtcdQuota = "16Gi" };
        Assert.Equal(16L << 30, Config.WithClusterYaml(cluster.ToClusterYaml()).EtcdQuotaBytes);
        Assert.Contains(
            "etcdQuota: invalid value \"5x\"",
            Assert.Throws<ConfigurationException>(() => MachineConfig.Parse(Config.ToYaml().Replace("8Gi", "5x", StringComparison.Ordinal), "config.yaml")).Message);
    }

    [Fact]
    public void A_second_cluster_is_never_made_over_the_data_of_another()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        Config.Save(directory);
        Assert.Throws<PhaseException>(() => MachineSetup.ForInit(directory, Config));

        File.Delete(directory.Config);
        Directory.CreateDirectory(Path.Combine(directory.Etcd, "member"));
        Assert.Throws<PhaseException>(() => MachineSetup.ForInit(directory, Config));
    }

    [Fact]
    public void An_interrupted_init_goes_on_where_it_stopped()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        var started = Config with { CreatedCluster = true };
        started.Save(directory);
        var again = MachineSetup.ForInit(directory, started with { EtcdMember = "", Components = [] });
        Assert.Equal((started.EtcdMember, 2), (again.EtcdMember, again.Components.Count));
        Assert.Throws<PhaseException>(() => MachineSetup.ForJoin(directory, started));
    }

    [Fact]
    public void An_init_that_is_given_again_keeps_the_addresses_that_it_does_not_name()
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        (Config with { CreatedCluster = true, ControlPlaneEndpoint = "api.example.org:6443" }).Save(directory);
        var again = MachineSetup.ForInit(directory, Config with { VirtualIP = null });
        Assert.Equal((Config.VirtualIP, "api.example.org:6443"), (again.VirtualIP, again.ControlPlaneEndpoint));
        Assert.Equal(Config.VirtualIP, MachineSetup.ForInit(directory, Config).VirtualIP);
    }

    [Theory]
    [InlineData("10.0.0.101", "the virtual IP 10.0.0.101")]
    [InlineData(null, "no virtual IP")]
    public void An_init_that_is_given_again_with_another_virtual_address_is_refused(string? former, string said)
    {
        using var temporary = new TempDirectory();
        var directory = new MachineDirectory(temporary.Path);
        (Config with { CreatedCluster = true, VirtualIP = former is null ? null : IPAddress.Parse(former) }).Save(directory);
        Assert.Matches($"{said}.*'trireme config set virtualIP=10.0.0.100'", Assert.Throws<PhaseException>(() => MachineSetup.ForInit(directory, Config)).Message);
    }

    [Fact]
    public void Whatever_a_value_holds_the_file_reads_back()
    {
        var odd = Config with { Zone = "a\"b\\c: #\nd" };
        Assert.Equal(odd.Zone, MachineConfig.Parse(odd.ToYaml(), "config.yaml").Zone);
    }

    [Theory]
    [InlineData("zone-a", true)]
    [InlineData("eu_1.B", true)]
    [InlineData("", false)]
    [InlineData("a b", false)]
    [InlineData("a\"", false)]
    [InlineData("-a", false)]
    [InlineData("a0123456789012345678901234567890123456789012345678901234567890123", false)]
    public void A_zone_is_the_value_of_a_label(string zone, bool valid) => Assert.Equal(valid, MachineConfig.IsZone(zone));

    [Theory]
    [InlineData("api.example.org:6443", true)]
    [InlineData("10.0.0.5:443", true)]
    [InlineData("[fd00::5]:6443", true)]
    [InlineData("api.example.org", false)]
    [InlineData("https://api.example.org:6443", false)]
    [InlineData("api:99999", false)]
    public void An_endpoint_is_a_host_and_a_port(string endpoint, bool valid) => Assert.Equal(valid, MachineConfig.IsEndpoint(endpoint));

    [Theory]
    [InlineData(MachineRole.Server)]
    [InlineData(MachineRole.Worker)]
    [InlineData(MachineRole.Witness)]
    public void A_machine_knows_its_role_after_a_restart(MachineRole role) =>
        Assert.Equal(role, MachineConfig.Parse((Config with { Role = role, EtcdMember = role == MachineRole.Worker ? "" : "member" }).ToYaml(), "config.yaml").Role);

    [Fact]
    public void A_witness_of_an_earlier_version_counts_as_one()
    {
        var written = (Config with { Role = MachineRole.Witness, EtcdMember = "member" }).ToYaml().Replace("role: witness", "role: worker", StringComparison.Ordinal);
        Assert.Equal(MachineRole.Witness, MachineConfig.Parse(written, "config.yaml").Role);
    }

    [Fact]
    public void The_ingress_runs_beside_the_scheduler_without_being_named_in_the_file()
    {
        var server = Config with { Components = ["scheduler", "proxy"] };

        Assert.Equal(["scheduler", "proxy", "ingress"], MachineComponents.Due(server));
        Assert.Equal(["proxy"], MachineComponents.Due(server with { Components = ["proxy"] }));
        Assert.Equal(["scheduler", "proxy"], MachineComponents.Due(MachineConfig.Parse((server with { ServesIngress = false }).ToYaml(), "config.yaml")));
        Assert.DoesNotContain("ingress", server.ToYaml(), StringComparison.Ordinal);
    }

    [Fact]
    public void Each_role_runs_its_components()
    {
        Assert.Equal(MachineComponents.Order, MachineComponents.Due(Config with { Components = MachineComponents.Of(Config), BgpPeers = BgpPeer.ParseAll("192.0.2.1=64513") }));
        Assert.DoesNotContain(MachineComponents.Bird, MachineComponents.Due(Config with { Components = MachineComponents.Of(Config) }));
        Assert.Equal(["containerd", "kubelet", "proxy"], MachineComponents.Of(Config with { Role = MachineRole.Worker }));
    }

    [Fact]
    public void What_is_printed_for_people_reads_back_and_no_file_brings_the_state_of_another_machine()
    {
        var wished = Config with { EtcdMember = "", EtcdInitialCluster = "", EtcdJoinsExisting = false, Components = [] };
        Assert.Equal(wished, MachineConfig.ParseWishes(Config.ToExplainedYaml(), "file"));
        Assert.Equal(wished, MachineConfig.ParseWishes(Config.ToYaml(), "file"));
        var defaults = MachineConfig.ParseWishes(null, "");
        Assert.Equal(defaults, MachineConfig.ParseWishes(defaults.ToExplainedYaml(), "file"));
    }

    [Theory]
    [InlineData("virtualIp: 10.0.0.9\nschedulable: nope", "unknown field \"virtualIp\"", "must be true or false")]
    [InlineData("podCIDR: 10.0.0.0/8\nzone: a b", "overlap", "valid label value")]
    [InlineData("etcdServers: https://etcd:2379\nreplaceAfter: 1s", "etcdCAFile", "at least 10s")]
    [InlineData("etcdServers: http://etcd:2379 --anonymous-auth\nzone: [a]", "HOST:PORT", "one value")]
    public void All_that_is_wrong_in_a_file_is_said_at_once(string yaml, string first, string second)
    {
        var said = Assert.Throws<ConfigurationException>(() => MachineConfig.ParseWishes($"apiVersion: trireme.dev/v1alpha1\nkind: MachineConfig\n{yaml}", "file")).Message;
        Assert.Contains(first, said);
        Assert.Contains(second, said);
    }

    [Fact]
    public void The_migrated_file_of_a_machine_has_the_new_settings_and_can_take_the_place_of_the_old()
    {
        var old = Config.ToYaml().Replace("replaceAfter: 5m\n", "", StringComparison.Ordinal);
        Assert.NotEqual(Config.ToYaml(), old);
        Assert.Equal(Config.ToYaml(), MachineConfig.Migrate(old, "config.yaml"));
    }
}
