using Trireme.Cluster.Supervision;
using Trireme.Cluster.Supervision.Rollouts;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Settings;

public sealed class SettingsDocumentTests : IDisposable
{
    private readonly SettingsMachine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData("max-pods: 5", "did you mean \"maxPods\"")]
    [InlineData("", "input is empty")]
    [InlineData("maxPods: 0", "from 1 to 250")]
    [InlineData("maxPods: 5\nmaxPods: 6", "duplicate key")]
    [InlineData("podCIDR: 10.9.0.0/16", "running pods have addresses")]
    [InlineData("fenceProgram: /bin/true", "its own config.yaml")]
    [InlineData("zone: a", "zone@MACHINE")]
    [InlineData("overlay@a: never", "same on all machines")]
    [InlineData("webhooks/../pki/ca.key: x", "unknown setting")]
    [InlineData("auditPolicy: {rules: []}", "{file: PATH}")]
    [InlineData("notifyToken: (hidden)", "placeholder")]
    [InlineData("notifyToken: planted with spaces", "invalid value:")]
    [InlineData("notifyToken: *planted", "line 1")]
    [InlineData("kubeletArgs: --v 4", "--NAME=VALUE")]
    [InlineData("kubeletArgs: [--root-dir=/tmp]", "managed by Trireme")]
    [InlineData("etcdArgs: --force-new-cluster", "only these flags")]
    public void A_mistake_is_explained_without_quoting_secrets(string yaml, string expected)
    {
        var message = Assert.Throws<ConfigurationException>(() => _machine.Propose(yaml)).Message;
        Assert.Contains(expected, message);
        Assert.DoesNotContain("planted", message);
    }

    [Fact]
    public void Values_that_are_in_effect_are_no_change() =>
        Assert.Empty(
            _machine
                .Propose($"{{podCIDR: {_machine.Config.PodCidr}, snapshotKeep: 5, ingress: Yes, maxPods: ''}}")
                .Changes
        );

    [Fact]
    public void An_authorization_file_brings_the_files_that_it_names()
    {
        using var folder = new TempDirectory();
        PrivateFile.Write(
            folder["a.yaml"],
            "authorizers: [{webhook: {connectionInfo: {kubeConfigFile: webhooks/a.conf}}}]"
        );
        PrivateFile.Write(folder["webhooks/a.conf"], "users: [{user: {tokenFile: token, client-key: ../a.yaml}}]");
        PrivateFile.Write(folder["webhooks/token"], "word\n");

        var values = SettingsDocument.Parse("authorizationConfig: {file: a.yaml}", "input", folder["."]);

        Assert.Equal(["authorizationConfig", "webhooks/a.conf", "webhooks/token"], values.Keys);
        Assert.Empty(SettingsDocument.Parse(SettingsDocument.ToYaml([]), "input", ""));
        Assert.Equal(values, SettingsDocument.Parse(SettingsDocument.ToYaml(values), "input", ""));
    }

    [Fact]
    public void Extra_flags_replace_the_defaults_and_add_to_labels() =>
        Assert.Equal(
            "--a=2 --b=false --node-labels=x=y --c 1 --node-labels z=1",
            string.Join(
                ' ',
                ExtraArguments.Merge(
                    "--a 1 --b --c 1 --node-labels z=1".Split(' '),
                    ["--a=2", "--b=false", "--node-labels=x=y"]
                )
            )
        );

    [Fact]
    public void Another_version_gets_only_the_flags_in_its_help()
    {
        using var folder = new TempDirectory();
        File.WriteAllText(folder["old"], "echo '  -v, --v <v>  --newer-flag'");
        Assert.Equal(["--v=4"], ExtraArguments.KnownTo("/bin/sh", folder["old"], ["--v=4", "--new=1"]));
    }

    [Fact]
    public void Settings_restart_only_components_that_exist() =>
        Assert.Empty(ClusterSetting.All.SelectMany(setting => setting.Restarts).Except(MachineComponents.Order));

    [Theory]
    [InlineData("reservedMemory", "4Gi", "memory")]
    [InlineData("evictionMemory", "10%", null)]
    [InlineData("reservedCPU", "2", "CPU")]
    [InlineData("evictionDisk", "40%", "disk space")]
    [InlineData("evictionDisk", "20%", null)]
    public void A_limit_must_leave_something_for_pods(string key, string value, string? expected)
    {
        var config = _machine.Config.WithValues([KeyValuePair.Create(key, value)]);
        Assert.Equal(
            expected,
            SettingsHealth.Shortage(key, config, new(2000, 4L << 30, 32768), diskBytes: 1000, freeBytes: 300)
        );
    }
}
