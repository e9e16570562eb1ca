using Trireme.Cluster.Settings;

namespace Trireme.Cluster.Tests.Settings;

public sealed class LocalSettingsTests : IDisposable
{
    private const string Change = "{maxPods: 50, snapshotKeep: 9, auditPolicy: new}";

    private readonly SettingsMachine _machine = new();

    private (string? MaxPods, string Keep, string? Policy) Values =>
        (_machine.Config.MaxPods, _machine.Config.SnapshotKeep, _machine.Policy);

    public void Dispose() => _machine.Dispose();

    [Fact]
    public async Task A_change_restarts_only_its_components_and_leaves_config_yaml_alone()
    {
        var before = _machine.ConfigText;
        await _machine.SetAsync(Change);

        Assert.Equal(("50", "9", "new"), Values);
        Assert.Equal(["kubelet"], _machine.Restarted);
        Assert.Equal(before, _machine.ConfigText);
        Assert.Empty(_machine.Local.Report().Overrides);

        await _machine.SetAsync("maxPods:\nsnapshotKeep: null\nauditPolicy: ''");
        Assert.Equal((null, "28", null), Values);
    }

    [Fact]
    public async Task A_machine_keeps_its_own_limit_unless_the_change_names_it()
    {
        _machine.ConfigText += "maxPods: 200\n";
        await _machine.SetAsync("{maxPods: 50, maxPods@b: 60}");
        Assert.Equal("200", Values.MaxPods);
        Assert.Empty(_machine.Restarted);
        Assert.Equal(["maxPods"], _machine.Local.Report().Overrides);

        await _machine.SetAsync("machines: {a: {maxPods: 70}}");
        Assert.Equal("70", Values.MaxPods);
        await _machine.SetAsync("maxPods@a: ''");
        Assert.Equal("200", Values.MaxPods);
    }

    [Fact]
    public async Task The_latest_of_an_edit_and_a_value_for_this_machine_wins()
    {
        await _machine.SetAsync("maxPods@a: 70");
        _machine.ConfigText += "maxPods: 200\n";
        Assert.Equal("200", Values.MaxPods);

        await _machine.SetAsync("maxPods@a: 80");
        await _machine.SetAsync("maxPods: 50");
        Assert.Equal("80", Values.MaxPods);
    }

    [Fact]
    public async Task Later_local_edits_survive_other_changes_until_they_are_removed()
    {
        await _machine.SetAsync(Change);
        _machine.ConfigText = _machine.ConfigText.Replace(
            "snapshotKeep: \"5\"",
            "snapshotKeep: 7",
            StringComparison.Ordinal
        );
        _machine.Policy = "mine";
        await _machine.SetAsync("maxPods: 60");
        Assert.Equal(("60", "7", "mine"), Values);
        Assert.Equal(["auditPolicy", "snapshotKeep"], _machine.Local.Report().Overrides);

        _machine.ConfigText = _machine.ConfigText.Replace("snapshotKeep: 7", "", StringComparison.Ordinal);
        File.Delete(_machine.Directory.AuditPolicy);
        _machine.Local.RestoreMissingFiles();
        Assert.Equal(("60", "9", "new"), Values);
    }

    [Fact]
    public void An_edit_that_awaits_a_restart_does_not_hide_the_same_change_of_the_cluster()
    {
        var (running, revision) = (_machine.Config, _machine.Propose("overlay: always").To);
        _machine.ConfigText += "overlay: always\n";

        Assert.True(
            new LocalSettings(_machine.Directory) { Running = () => running }
                .Plan(revision)
                .NeedsTurn
        );
        Assert.Equal(["overlay", "snapshotKeep"], _machine.Local.Report().Fingerprints.Keys);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_failed_or_interrupted_change_is_undone(bool isInterrupted)
    {
        _machine.Policy = "mine";
        _machine.FailsHealthCheck = true;
        var revision = _machine.Propose(Change).To;
        if (isInterrupted)
        {
            _machine.Local.Begin(_machine.Local.Plan(revision));
            Assert.Equal(("50", "9", "new"), Values);
            await _machine.Applier.RecoverAsync(TestContext.Current.CancellationToken);
        }
        else
        {
            Assert.Equal("unhealthy", await _machine.ApplyAsync(revision));
        }

        Assert.Equal((null, "5", "mine"), Values);
        Assert.Equal(isInterrupted ? 1 : 2, _machine.Restarted.Count);
        Assert.Equal((0, revision.Id), (_machine.Local.Report().Number, _machine.Local.Report().Failure?.Id));
    }

    [Fact]
    public async Task A_rollback_restores_what_each_machine_had()
    {
        using var other = new SettingsMachine { Policy = "other" };
        using var joined = new SettingsMachine();
        _machine.Policy = "mine";
        var revision = await _machine.SetAsync(Change);
        await other.ApplyAsync(revision);
        joined.Local.Join(revision);
        Assert.Equal(("new", "new", "50"), (other.Policy, joined.Policy, joined.Config.MaxPods));

        var back = SettingsProposal.Rollback(new SettingsRecord(SettingsRevision.Initial).Commit(revision)).To;
        await Task.WhenAll(_machine.ApplyAsync(back), other.ApplyAsync(back), joined.ApplyAsync(back));

        Assert.Equal((null, "5", "mine"), Values);
        Assert.Equal(("other", "mine"), (other.Policy, joined.Policy));
        Assert.True(File.Exists(Path.Combine(other.Directory.Former, "settings", "audit-policy.yaml")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_older_binary_finds_the_settings_that_it_knows_in_config_yaml(bool isMirroredFirst)
    {
        MachineConfig.MirrorState(_machine.Directory, isMirroredFirst);
        await _machine.SetAsync("{etcdQuota: 9Gi, overlay: always, kubeletArgs: --v=4}");
        MachineConfig.MirrorState(_machine.Directory, mirror: true);

        var old = MachineConfig.Parse(_machine.ConfigText, "config.yaml");
        Assert.Equal(("9Gi", "always", null), (old.EtcdQuota, old.Overlay, old.KubeletArgs));
        await _machine.ApplyAsync(SettingsRevision.Initial);
        Assert.Equal(("8Gi", "auto"), (_machine.Config.EtcdQuota, _machine.Config.Overlay));
    }

    [Fact]
    public async Task Secrets_are_not_printed_and_reach_only_those_who_need_them()
    {
        var proposal = _machine.Propose(
            "{httpProxy: 'http://u:planted-node@p:1', notifyToken: planted-server, webhooks/a.conf: planted-server}"
        );
        await _machine.ApplyAsync(proposal.To);
        var record = new SettingsRecord(proposal.To, proposal.To, proposal.To);
        string[] printed =
        [
            string.Join(' ', proposal.Changes),
            _machine.Config.ToExplainedYaml(),
            _machine.Config.ToClusterYaml(),
            MachineConfig.StateYaml(_machine.Directory),
            record.For(MachineRole.Witness).ToJson(),
        ];
        Assert.All(printed, text => Assert.DoesNotContain("planted", text));
        Assert.Contains("planted-node", record.For(MachineRole.Worker).ToJson());
        Assert.DoesNotContain("planted-server", record.For(MachineRole.Worker).ToJson());

        MachineConfig.Update(_machine.Directory, config => config with { Role = MachineRole.Worker });
        _machine.Local.ForgetServerSettings();
        var files = Directory.GetFiles(_machine.Directory.Root, "*", SearchOption.AllDirectories);
        Assert.All(files, file => Assert.DoesNotContain("planted-server", File.ReadAllText(file)));
    }
}
