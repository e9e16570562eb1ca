using Trireme.Api.Pods;
using Trireme.Cluster.Apply;
using Trireme.Cluster.Diagnostics;
using Trireme.Cluster.Members;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit;
using static Trireme.Cluster.Tests.Apply.FileCluster;

namespace Trireme.Cluster.Tests.Apply;

public class ClusterExportTests
{
    private const string Corefile = ".:53 {\n    forward . 192.0.2.54\n}\n";

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_cluster_that_was_set_up_by_hand_matches_its_export_which_holds_no_secret()
    {
        await using var cluster = await ByHandAsync();
        await cluster.ReportDisksAsync(
            new(Guid.NewGuid(), "/dev/disk/by-path/pci@1", DiskState.Ready),
            new(Guid.NewGuid(), "/mnt/a.img", DiskState.Ready) { IsFile = true, SizeBytes = 2500L << 20 }
        );

        var exported = await cluster.ExportAsync();
        var file = ClusterFileReader.Read(exported.Yaml, "export", "/base");

        Assert.DoesNotContain("planted", exported.Yaml, StringComparison.Ordinal);
        Assert.Equal(["notifyWebhook", "s3Credentials"], file.FromCluster);
        Assert.Equal(2, file.DiskCountOf(file.Hosts[0]));
        Assert.Equal("true", file.Sections["storage.allowLowMemory"]);
        Assert.True(await cluster.ApplyAsync(file) is { Steps: [], Drift: [] });
        Assert.Equal(exported.Yaml, (await cluster.ExportAsync()).Yaml);
    }

    [Fact]
    public async Task An_export_with_its_secrets_rebuilds_the_cluster()
    {
        await using var original = await ByHandAsync();
        await using var rebuilt = await StartAsync();
        using var folder = new TempDirectory();
        var options = new ExportOptions { SecretsDirectory = "secrets" };
        var exported = await original.ExportAsync(options);
        foreach (var (path, value) in exported.Secrets)
        {
            PrivateFile.Write(folder[path], value);
        }

        await rebuilt.ApplyAsync(ClusterFileReader.Read(exported.Yaml, "export", folder.Path));

        var again = await rebuilt.ExportAsync(options);
        Assert.Equal(exported.Yaml, again.Yaml);
        Assert.Equal(exported.Secrets, again.Secrets);
        Assert.True(
            rebuilt.Machine.Config is { Zone: "007", ImageMirror: true, NotifyWebhook: "https://hook.example/planted" }
        );
        Assert.Equal("by hand\n", rebuilt.Machine.Policy);
        Assert.Equal(Corefile, Assert.Single(await SystemConfigMap.ReadAsync(rebuilt.Api, "coredns", Stop)).Value);
        Assert.Equal(["a.server"], (await SystemConfigMap.ReadAsync(rebuilt.Api, "coredns-custom", Stop)).Keys);
    }

    [Fact]
    public async Task A_machine_names_the_files_that_no_setting_describes()
    {
        await using var cluster = await ByHandAsync();
        var directory = cluster.Machine.Directory;
        string[] handWritten = ["containerd.d/10-own.toml", "encryption.yaml", "manifests/web.yaml"];
        foreach (var file in handWritten.Append("containerd.d/50-cluster.toml"))
        {
            PrivateFile.Write(directory.Within(file), "text");
        }

        Assert.Equal(handWritten, OwnSettings.Read(directory).OtherFiles);
    }

    [Fact]
    public async Task An_export_repeats_how_the_last_file_reached_its_hosts()
    {
        await using var cluster = await StartAsync();
        await cluster.ApplyAsync(
            Read("sshConfig: ssh/config", "{name: a, role: server, ssh: \"ops@gate:2222\", package: tarball}")
        );

        var file = ClusterFileReader.Read((await cluster.ExportAsync()).Yaml, "export", "/base");

        Assert.Equal(("shop", "/base/r"), (file.Name, file.Release));
        Assert.Equal(
            new("gate")
            {
                User = "ops",
                Port = 2222,
                ConfigFile = "/base/ssh/config",
            },
            file.Hosts[0].Ssh
        );
        Assert.Equal(ReleaseFormat.Tarball, file.Hosts[0].Format);
    }

    [Theory]
    [InlineData("a b", false, null)]
    [InlineData("a", false, "auditPolicy was set by hand on a, but not on b")]
    [InlineData("b", false, "does not describe the auditPolicy that was set by hand on b")]
    [InlineData("a", true, "does not describe the auditPolicy that was set by hand on a")]
    public void Machines_that_differ_are_named(string edited, bool isRolledOut, string? expected)
    {
        MachineSettings[] machines =
        [
            Machine("a", MachineRole.Server),
            Machine("b", MachineRole.Server),
            Machine("w", MachineRole.Worker),
        ];

        var warnings = ClusterExport
            .Omissions(new([], isRolledOut ? ["auditPolicy"] : [], null), machines, "a")
            .ToList();

        Assert.Equal(expected is null ? 0 : 1, warnings.Count);
        Assert.All(warnings, warning => Assert.Contains(expected!, warning, StringComparison.Ordinal));

        MachineSettings Machine(string name, MachineRole role) =>
            new(
                name,
                role,
                SettingsState.Current,
                1,
                edited.Contains(name, StringComparison.Ordinal) ? ["auditPolicy"] : [],
                null
            );
    }

    private static async Task<FileCluster> ByHandAsync()
    {
        var cluster = await StartAsync();
        cluster.Machine.ConfigText += "zone: 007\nimageMirror: true\nkubeletArgs: [--node-labels=a=b]\n";
        cluster.Machine.Policy = "by hand\n";
        await cluster.Machine.SetAsync(
            """
            imageMirror: false
            snapshotTarget: s3://backups/shop
            notifyWebhook: https://hook.example/planted
            s3Credentials: "key = planted\n"
            """
        );
        await new ReleaseTrust(cluster.Api).AddAsync(NewKey(), Stop);
        await FailoverSection.SetAsync(cluster.Api, [(FailoverSwitch.FastFailover, false)], Stop);
        await SystemConfigMap.ChangeAsync(
            cluster.Context,
            "trireme-load-balancer",
            new() { ["addresses"] = "192.0.2.16/28" },
            Stop
        );
        await SystemConfigMap.ChangeAsync(
            cluster.Context,
            "coredns-custom",
            new() { ["a.server"] = "a.example {\r\n\tforward . 192.0.2.53 \r\n}" },
            Stop
        );
        await SystemConfigMap.ChangeAsync(cluster.Context, "coredns", new() { ["Corefile"] = Corefile }, Stop);
        return cluster;
    }
}
