using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Members;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Upgrades;
using static Trireme.Cluster.Tests.Apply.FileCluster;

namespace Trireme.Cluster.Tests.Apply;

public class SectionApplyTests
{
    private const string Full = """
        settings: {maxPods: 60, overlay: always, notifyToken: planted-secret}
        loadBalancer: {addresses: [192.0.2.30, 192.0.2.20-192.0.2.29]}
        failover: {rebalancing: off}
        dns: {custom: {corp.server: "corp.example:53 {\n forward . 192.0.2.53\n}"}}
        """;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_section_reaches_the_object_that_its_command_changes()
    {
        await using var cluster = await StartAsync();
        var key = NewKey();

        var plan = await cluster.ApplyAsync(Read($"{Full}\ntrust: {{keys: [{Quoted(key)}]}}"));

        Assert.Equal(4, plan.Steps.Count(step => step.Action == ApplyAction.Update));
        Assert.Equal("192.0.2.30,192.0.2.20-192.0.2.29", Data(cluster, "trireme-load-balancer")["addresses"]);
        Assert.Equal(["corp.server"], Data(cluster, "coredns-custom").Keys);
        Assert.Equal(new FailoverSwitches(true, false), Switches(cluster));
        Assert.Equal(key.Fingerprint, Assert.Single(await new ReleaseTrust(cluster.Api).ReadAsync(Stop)).Fingerprint);
    }

    [Fact]
    public async Task A_removed_key_returns_to_its_default_and_a_key_of_others_stays()
    {
        await using var cluster = await StartAsync();
        await cluster.ApplyAsync(Read(Full));
        await cluster.Machine.SetAsync("podMaxPIDs: 999");
        await SystemConfigMap.ChangeAsync(cluster.Context, "coredns-custom", new() { ["own.override"] = "loop" }, Stop);

        var plan = await cluster.ApplyAsync(Read(""));

        Assert.Equal(
            6,
            plan.Steps.Count(step => step.Description.EndsWith("no longer in the file", StringComparison.Ordinal))
        );
        Assert.Equal(["dns.custom/own.override", "podMaxPIDs"], plan.Drift.Select(drift => drift.Key));
        Assert.Equal("machines", Data(cluster, "trireme-load-balancer")["addresses"]);
        Assert.Equal(["own.override"], Data(cluster, "coredns-custom").Keys);
        Assert.Equal(new FailoverSwitches(true, true), Switches(cluster));
        Assert.True(cluster.Machine.Config is { MaxPods: null, Overlay: "auto", NotifyToken: null, PodMaxPids: "999" });
    }

    [Theory]
    [InlineData("shop", true)]
    [InlineData("another", false)]
    public async Task A_removed_key_stays_on_request_or_if_another_file_set_it(string name, bool keepRemoved)
    {
        await using var cluster = await StartAsync();
        await cluster.ApplyAsync(Read(Full));

        var plan = await cluster.ApplyAsync(Read("", name: name), keepRemoved);

        Assert.Empty(plan.Steps);
        Assert.Equal("60", cluster.Machine.Config.MaxPods);
        Assert.Equal(6, plan.Drift.Count(drift => drift.Kind == DriftKind.Unmanaged));
    }

    [Fact]
    public async Task A_run_that_failed_halfway_still_owns_its_keys()
    {
        await using var cluster = await StartAsync();
        await LiveState.RecordAsync(cluster.Context, (await cluster.GatherAsync(Read(Full))).Diff().Claim(), Stop);
        await cluster.Machine.SetAsync("maxPods: 60");

        Assert.Empty((await cluster.PlanAsync(Read(Full))).Drift);
        await cluster.ApplyAsync(Read(""));
        Assert.Null(cluster.Machine.Config.MaxPods);
    }

    [Fact]
    public async Task A_run_that_failed_does_not_own_the_values_that_it_never_set()
    {
        await using var cluster = await StartAsync();
        await cluster.Machine.SetAsync("maxPods: 99");
        await LiveState.RecordAsync(cluster.Context, (await cluster.GatherAsync(Read(Full))).Diff().Claim(), Stop);

        Assert.Empty((await cluster.ApplyAsync(Read(""))).Steps);
    }

    [Fact]
    public async Task A_file_of_the_first_version_resets_nothing()
    {
        await using var cluster = await StartAsync();
        await cluster.ApplyAsync(Read(Full));
        var yaml = $"apiVersion: trireme.dev/v1alpha1\nkind: Cluster\nname: shop\nrelease: r\nhosts: [{Host}]";

        var plan = await cluster.ApplyAsync(ClusterFileReader.Read(yaml, "old.yaml", "/base"));

        Assert.Empty(plan.Steps);
        Assert.Equal(6, plan.Drift.Count(drift => drift.Message.Contains("v1alpha2", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_setting_that_moves_from_a_host_to_the_cluster_follows_the_cluster()
    {
        await using var cluster = await StartAsync();
        cluster.Machine.ConfigText += "maxPods: 200\n";
        await cluster.ApplyAsync(Read("", "{name: a, role: server, ssh: a, settings: {maxPods: 200}}"));

        await cluster.ApplyAsync(Read("settings: {maxPods: 200}"));
        await cluster.ApplyAsync(Read("settings: {maxPods: 100}"));

        Assert.Equal("100", cluster.Machine.Config.MaxPods);
    }

    [Fact]
    public async Task An_edit_that_no_rollout_undoes_is_an_override()
    {
        await using var cluster = await StartAsync();
        var file = Read("", "{name: a, role: server, ssh: a, settings: {maxPods: 70}}");
        await cluster.ApplyAsync(file);
        cluster.Machine.ConfigText += "maxPods: 90\n";

        Assert.Equal(DriftKind.Overridden, Assert.Single((await cluster.PlanAsync(file)).Drift).Kind);
    }

    [Fact]
    public async Task A_secret_that_was_placed_by_hand_is_rolled_out_for_a_new_host()
    {
        await using var cluster = await StartAsync();
        PrivateFile.Write(cluster.Machine.Directory.Within("s3-credentials"), "key");
        var facts = await cluster.GatherAsync(Read("settings: {s3Credentials: {from: cluster}}"));
        var blank = new HostFacts(new("b", MachineRole.Server, new("b")), new("10.0.0.2", null!, null));

        Assert.Empty(facts.SettingsToApply());
        Assert.Equal("key", (facts with { Hosts = [.. facts.Hosts, blank] }).SettingsToApply()["s3Credentials"]);
    }

    [Fact]
    public async Task A_missing_disk_is_reported_and_not_added_again()
    {
        await using var cluster = await StartAsync();
        await cluster.ReportDisksAsync(Device("/dev/sdb") with { State = DiskState.Missing });

        var plan = await cluster.PlanAsync(Read("", WithDisks("{device: /dev/sdb}")));

        Assert.Empty(plan.Steps);
        Assert.Contains(plan.Warnings, warning =>
            warning.Message.Contains("/dev/sdb is missing", StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task Drift_is_told_from_an_edit_of_the_file_and_shows_no_secret()
    {
        await using var cluster = await StartAsync();
        await cluster.ApplyAsync(Read(Full));
        await cluster.Machine.SetAsync("{maxPods: 80, notifyToken: other-secret}");
        await FailoverSection.SetAsync(cluster.Api, [(FailoverSwitch.Rebalancing, true)], Stop);
        cluster.Api.Remove<ConfigMap>("kube-system", "coredns-custom");

        var plan = await cluster.ApplyAsync(Read(Full.Replace("always", "never", StringComparison.Ordinal)));

        string[] expected =
        [
            "the DNS entry corp.server was removed outside the file",
            "failover.rebalancing was changed to true outside the file",
            "maxPods was changed to 80 outside the file",
            "notifyToken was changed outside the file",
        ];
        Assert.Equal(expected, plan.Drift.Select(drift => drift.Message));
        Assert.Equal(5, plan.Steps.Count);
        Assert.DoesNotContain(plan.Steps, step => step.Description.Contains("secret", StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_edit_on_a_host_that_hides_the_file_is_drift()
    {
        await using var cluster = await StartAsync();
        var file = Read("settings: {auditPolicy: policy, maxPods: 60}");
        await cluster.ApplyAsync(file);
        cluster.Machine.Policy = "edited";
        cluster.Machine.ConfigText += "maxPods: 90\n";

        var plan = await cluster.PlanAsync(file);

        Assert.Equal(
            [(DriftKind.Unmanaged, "a", "maxPods"), (DriftKind.Overridden, "a", "auditPolicy")],
            plan.Drift.Select(drift => (drift.Kind, drift.Host!, drift.Key))
        );
    }

    [Theory]
    [InlineData("maxPods: 60, overlay: auto, ingress: yes, snapshotKeepFor: 90d, disable: [ingress, dns]")]
    [InlineData("featureGates: [ShardedListAndWatch, CBORServingAndStorage], imageMirror: on, overlay: null")]
    public async Task Other_spellings_and_orders_cause_no_endless_difference(string settings)
    {
        await using var cluster = await StartAsync();
        var file = Read($"settings: {{{settings}}}\nloadBalancer: {{addresses: \"192.0.2.9, 192.0.2.8\"}}");

        await cluster.ApplyAsync(file);
        await SystemConfigMap.ChangeAsync(
            cluster.Context,
            "trireme-load-balancer",
            new() { ["addresses"] = "192.0.2.9\n192.0.2.8\n" },
            Stop
        );
        cluster.Api.ClearRequests();

        Assert.True(await cluster.ApplyAsync(file) is { Steps: [], Drift: [] });
        Assert.Empty(cluster.Api.Writes);
    }

    [Theory]
    [InlineData("")]
    [InlineData(", zone: null, settings: {maxPods: null}")]
    public async Task A_setting_that_setup_wrote_on_a_host_returns_to_the_clusters_value(string after)
    {
        await using var cluster = await StartAsync();
        cluster.Machine.ConfigText += "zone: x\nmaxPods: 200 # from setup\n";
        await cluster.ApplyAsync(
            Read("settings: {maxPods: 60}", "{name: a, role: server, ssh: a, zone: x, settings: {maxPods: 200}}")
        );
        cluster.Machine.Restarted.Clear();

        var plan = await cluster.ApplyAsync(
            Read("settings: {maxPods: 60}", $"{{name: a, role: server, ssh: a{after}}}")
        );

        Assert.Equal(2, plan.Steps.Count);
        Assert.True(cluster.Machine.Config is { MaxPods: "60", Zone: null });
        Assert.Equal(["kubelet"], cluster.Machine.Restarted);
    }

    [Fact]
    public async Task A_host_that_is_commented_out_keeps_its_keys_and_their_owner()
    {
        await using var cluster = await StartAsync();
        var both = Read("", $"{Host}, {{name: b, role: worker, ssh: ops@b, settings: {{maxPods: 70}}}}");
        await LiveState.RecordAsync(cluster.Context, new FileDiff(both, await cluster.ReadAsync()).Result(), Stop);
        await cluster.Machine.SetAsync("maxPods@b: 70");

        Assert.Empty((await cluster.ApplyAsync(Read(""))).Steps);

        var live = await cluster.ReadAsync();
        Assert.Equal("ops@b", live.Record!.Access["ssh@b"]);
        Assert.Equal(
            "maxPods@b",
            Assert.Single(new FileDiff(Read("", $"{Host}, {{name: b, role: worker, ssh: b}}"), live).Resets).Key
        );
    }

    [Fact]
    public async Task Removing_keys_deletes_no_disk_and_no_backup()
    {
        await using var cluster = await StartAsync();
        await cluster.ReportDisksAsync(Device("/dev/sdb"));
        await cluster.ApplyAsync(
            Read(
                "storage: {enabled: true}\nsettings: {snapshotKeep: 500, snapshotInterval: 0, snapshotTarget: /b}",
                WithDisks("{device: /dev/sdb}")
            )
        );

        var plan = await cluster.ApplyAsync(Read(""));

        Assert.Empty(plan.Steps);
        Assert.Equal(5, plan.Drift.Count(drift => drift.Message.Contains("but stays", StringComparison.Ordinal)));
        Assert.Equal("500", cluster.Machine.Config.SnapshotKeep);
    }

    [Theory]
    [InlineData("storage: {enabled: false}", "{device: /dev/sdb}", "cannot be disabled")]
    [InlineData("storage: {enabled: null}", "{device: /dev/sdb}", "cannot be disabled")]
    [InlineData("", "{device: /dev/sdc}", "it has the disk /dev/sdb, which the file omits")]
    [InlineData("settings: {notifyToken: {from: cluster}}", "", "the cluster has no such value")]
    public async Task A_change_that_could_lose_something_is_refused(string body, string disks, string expected)
    {
        await using var cluster = await StartAsync();
        await cluster.ReportDisksAsync(Device("/dev/sdb"));

        var plan = await cluster.PlanAsync(Read(body, WithDisks(disks)));

        Assert.Empty(plan.Steps);
        Assert.Contains(expected, Assert.Single(plan.Problems).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "{device: /dev/sdc}",
        "add the disk /dev/sdc; remove the disk /dev/sdb, as it is no longer in the file"
    )]
    [InlineData("{device: /dev/sdb}, {device: /dev/sdc}", "add the disk /dev/sdc")]
    [InlineData("", "")]
    public async Task A_missing_disk_is_removed_only_for_one_that_takes_its_place(string disks, string steps)
    {
        await using var cluster = await StartAsync();
        await cluster.ReportDisksAsync(Device("/dev/sdb") with { State = DiskState.Missing });

        var plan = await cluster.PlanAsync(Read("", WithDisks(disks)));

        Assert.Empty(plan.Problems);
        Assert.Equal(steps, string.Join("; ", plan.Steps.Select(step => step.Description)));
    }

    [Fact]
    public async Task Only_disks_that_are_neither_present_nor_requested_are_added()
    {
        await using var cluster = await StartAsync();
        var id = Guid.NewGuid();
        await cluster.ReportDisksAsync(
            new(id, $"/data/files/{id}.img", DiskState.Ready) { IsFile = true, SizeBytes = 8L << 30 },
            Device("/dev/sdb") with
            {
                State = DiskState.Rejected,
            }
        );
        var pending = new DiskRequest(Guid.NewGuid(), "a", "token") { Device = "/dev/sdc" };
        await StorageRecords.UpdateAsync(cluster.Api, requests => requests.With(pending), Stop);

        var plan = await cluster.PlanAsync(
            Read("", WithDisks("{device: /dev/sdc}, {size: 8Gi}, {device: /dev/sdb}, {size: 8192Mi}"))
        );

        Assert.Equal(
            ["add the disk /dev/sdb", "add the disk file of 8Gi (2)"],
            plan.Steps.Select(step => step.Description)
        );
    }

    [Fact]
    public async Task The_key_that_signed_the_release_stays_trusted()
    {
        await using var cluster = await StartAsync();
        var (old, current) = (NewKey(), NewKey());
        await cluster.ApplyAsync(Read($"trust: {{keys: [{Quoted(old)}, {Quoted(current)}]}}"));

        await cluster.ApplyAsync(Read(""), signer: current.Fingerprint);

        Assert.Equal(
            current.Fingerprint,
            Assert.Single(await new ReleaseTrust(cluster.Api).ReadAsync(Stop)).Fingerprint
        );

        await cluster.ApplyAsync(Read($"trust: {{keys: [{Quoted(old)}]}}"), signer: old.Fingerprint);
        Assert.Equal(old.Fingerprint, Assert.Single(await new ReleaseTrust(cluster.Api).ReadAsync(Stop)).Fingerprint);
    }

    private static DiskReport Device(string path) => new(Guid.NewGuid(), path, DiskState.Ready);

    private static string WithDisks(string disks) => $"{{name: a, role: server, ssh: a, disks: [{disks}]}}";

    private static Dictionary<string, string> Data(FileCluster cluster, string name) =>
        cluster.Api.Peek<ConfigMap>("kube-system", name)!.Data!;

    private static FailoverSwitches Switches(FileCluster cluster) =>
        FailoverSwitches.Of(cluster.Api.Peek<Namespace>(null, "kube-system")!.Metadata);
}
