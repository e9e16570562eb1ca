using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Settings;
using Trireme.Cluster.Turns;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Settings;

public sealed class SettingsFollowerTests : IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly SettingsMachine _machine = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly SettingsFollower _follower;
    private Task _running = Task.CompletedTask;

    public SettingsFollowerTests() =>
        _follower = new(_machine.Local, _machine, TimeProvider.System, NullLogger.Instance);

    private SettingsSecret Stored => SettingsSecret.OfServers(_api);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _api.DisposeAsync();
        _stop.Dispose();
        _machine.Dispose();
    }

    [Fact]
    public async Task A_harmless_change_applies_at_once_and_a_restart_waits_for_a_turn()
    {
        await StartAsync();
        await StoreAsync(new(_machine.Propose("snapshotKeep: 9").To));
        await Eventually.HoldsAsync(() => _machine.Local.Load().Revision.Number == 1, "the first change is applied");

        var revision = _machine.Propose("maxPods: 50").To;
        await StoreAsync(new(revision));
        await Eventually.HoldsAsync(() => _follower.Request?.Argument == revision.Id, "the machine asks for a turn");
        Assert.Equal(("9", null), (_machine.Config.SnapshotKeep, _machine.Config.MaxPods));

        Assert.Equal(
            TurnOutcome.Done,
            await _follower.RunAsync(new("turn", revision.Id, "test", IsResumed: false), _stop.Token)
        );
        Assert.Equal("50", _machine.Config.MaxPods);
        Assert.Null(_follower.Request);
    }

    [Fact]
    public async Task A_turn_that_a_crash_interrupted_fails_without_the_record()
    {
        var revision = _machine.Propose("maxPods: 50").To;
        _machine.Local.Begin(_machine.Local.Plan(revision));
        await StartAsync();

        Assert.Contains(
            "interrupted",
            (await _follower.RunAsync(new("turn", revision.Id, "test", IsResumed: true), _stop.Token)).Reason
        );
        Assert.Null(_machine.Config.MaxPods);
    }

    [Theory]
    [InlineData(RolloutState.Done, 1, null)]
    [InlineData(RolloutState.Failed, 0, "reason")]
    [InlineData(RolloutState.Cancelled, 0, null)]
    public async Task Only_a_successful_rollout_commits_its_revision(RolloutState state, int number, string? failure)
    {
        var revision = _machine.Propose("maxPods: 50").To;
        await StoreAsync(new(SettingsRevision.Initial, revision));
        var ended = new Rollout
        {
            Id = "turn",
            Kind = Rollout.Settings,
            Cause = "test",
            Argument = revision.Id,
            State = state,
            Message = "reason",
        };

        await _follower.FinishAsync(ended, _api, _stop.Token);
        await _follower.FinishAsync(ended, _api, _stop.Token);

        var record = (await Stored.ReadAsync(_stop.Token))!;
        Assert.Equal((number, failure), (record.Current.Number, record.Failure));
        Assert.Null(record.Pending);
    }

    [Fact]
    public async Task A_secret_given_to_init_reaches_joining_machines()
    {
        using var first = new SettingsMachine(httpProxy: "http://user:word@proxy:3128");
        using var worker = new SettingsMachine(MachineRole.Worker);
        await new SettingsPublisher(first.Directory, _api, TimeProvider.System).PublishAsync(_stop.Token);

        worker.Local.Join((await SettingsSecret.OfNodes(_api).ReadAsync(_stop.Token))!.Current);

        Assert.Contains("user:word@proxy", worker.Config.HttpProxy);
    }

    [Fact]
    public async Task A_server_learns_of_a_new_virtual_IP_before_its_turn()
    {
        await StartAsync();
        var revision = _machine.Propose("virtualIP: 10.0.0.101").To;

        await StoreAsync(new(SettingsRevision.Initial, revision));
        await Eventually.HoldsAsync(() => _machine.Expected == "10.0.0.101 pending", "it prepares for the rollout");
        await StoreAsync(new(revision));
        await Eventually.HoldsAsync(() => _follower.Request is not null, "it asks for the turn that it missed");

        Assert.Equal("10.0.0.101 committed", _machine.Expected);
        Assert.Null(_machine.Config.VirtualIP);
    }

    [Theory]
    [InlineData("maxPods: 50")]
    [InlineData("virtualIP: 10.0.0.101")]
    public async Task A_restore_keeps_the_virtual_IP_that_is_in_use(string beforeSnapshot)
    {
        var snapshot = await _machine.SetAsync(beforeSnapshot);
        await _machine.SetAsync("{virtualIP: 10.0.0.102, maxPods: 60}");
        await _machine.SetAsync("maxPods: 70");
        await StoreAsync(new(snapshot));

        // The restore runs on a new machine, and this one follows.
        using var restoring = new SettingsMachine();
        restoring.ConfigText += "virtualIP: 10.0.0.102\n";
        SettingsPublisher.KeepVirtualIP(restoring.Directory, snapshot.Values.GetValueOrDefault("virtualIP", ""));
        var publisher = new SettingsPublisher(restoring.Directory, _api, TimeProvider.System);
        var record = await publisher.PublishAsync(_stop.Token);
        var restored = _machine.Local.Plan(record.Current).Config;

        Assert.Equal("10.0.0.102", restored.ValueOf("virtualIP"));
        Assert.Equal(snapshot.Values.GetValueOrDefault("maxPods"), restored.MaxPods);

        // A later change is not taken back.
        await StoreAsync(new(record.Current.With("virtualIP", "10.0.0.103")));
        Assert.Equal("10.0.0.103", (await publisher.PublishAsync(_stop.Token)).Current.Values["virtualIP"]);
    }

    [Fact]
    public async Task Cluster_info_has_the_committed_address_whatever_the_publishing_server_has()
    {
        _machine.ConfigText += "virtualIP: 10.0.0.100\n";
        PrivateFile.Write(Path.Combine(_machine.Directory.Pki, "ca.crt"), "authority");
        await _api.CreateAsync(JoinMaterial.Config(_machine.Config), _stop.Token);
        await _api.CreateAsync(JoinMaterial.ClusterInfo(_machine.Config, "authority"), _stop.Token);

        var publisher = new SettingsPublisher(_machine.Directory, _api, TimeProvider.System);
        await publisher.UpdateObjectsAsync(_machine.Propose("virtualIP: 10.0.0.101").To, _machine.Config, _stop.Token);

        var info = await _api.GetAsync<ConfigMap>(JoinMaterial.Public, JoinMaterial.ClusterInfoName, _stop.Token);
        Assert.Contains("https://10.0.0.101:6443", info.Data!["kubeconfig"], StringComparison.Ordinal);
        Assert.DoesNotContain("10.0.0.100", info.Data["kubeconfig"], StringComparison.Ordinal);
    }

    private Task<SettingsRecord> StoreAsync(SettingsRecord record) =>
        Stored.UpdateAsync(_ => Task.FromResult(record), _stop.Token);

    private async Task StartAsync()
    {
        await _api.CreateAsync(new Node { Metadata = new() { Name = "a" } }, _stop.Token);
        _running = _follower.FollowAsync(new NodeSettingsChannel("a", _api, Stored), MachineRole.Server, _stop.Token);
    }
}
