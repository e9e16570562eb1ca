using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Channels;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Tests.Upgrades;
using Trireme.Cluster.Turns;
using Trireme.Cluster.Upgrades;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Turns;

/// <summary>Upgrades and CA rotations beside other rollouts. Their machines' reports are written by the tests.</summary>
public sealed class RolloutEngineTests : IAsyncDisposable
{
    private const string Worker = "worker-1";

    private static readonly string[] s_nodes = ["server-1", "server-2", Worker];
    private static readonly ProgramId s_old = TestPrograms.Program(30);
    private static readonly ProgramId s_new = TestPrograms.Program(31, 'b');

    private readonly SteppedCluster _cluster = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private RolloutAdmin Admin => new(_cluster.Api, _cluster.Time);

    private UpgradeOrders Orders => new(_cluster.Api);

    private AuthorityRecord Plans => new(_cluster.Api);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(Rollout.Upgrade, "an upgrade is in progress")]
    [InlineData(Rollout.CaRotation, "a CA rotation is in progress")]
    [InlineData(Rollout.Reboot, "a reboot is in progress")]
    [InlineData(Rollout.Settings, "a settings rollout is in progress")]
    public async Task Each_kind_excludes_the_others_until_the_same_command_cancels_it(string kind, string conflict)
    {
        await StartAsync(kind);
        await _cluster.RunAsync(1);

        var refused = await Assert.ThrowsAsync<PhaseException>(() => StartAsync(Rollout.Reboot));
        Assert.Contains(conflict, refused.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<PhaseException>(() => Admin.RequireIdleAsync("CA rotation", Token));
        Assert.True(await FirstAsync() is { IsActive: true } shown && shown.Kind == kind);

        var cancelling = Admin.CancelAsync(force: false, _ => { }, Token);
        await Eventually.HoldsAsync(
            async () =>
            {
                await _cluster.RunAsync(1);
                return cancelling.IsCompleted && (await _cluster.Store.LoadAllAsync(Token)).Conflict is null;
            },
            "it has ended"
        );
        await cancelling;
    }

    [Fact]
    public async Task An_upgrade_that_starts_during_a_turn_waits_for_it_and_then_overtakes_the_next()
    {
        await StartAsync(Rollout.Reboot);
        await _cluster.RunUntilAsync(rollout => rollout.Current?.Phase == TurnPhase.Draining);
        await StartAsync(Rollout.Upgrade);

        await _cluster.RunAsync(1);
        Assert.Null((await Orders.ReadAsync(Token)).Order!.Turn);
        Assert.Equal("waiting for the reboot", (await Admin.ReadAsync(Token)).Rollouts[1].Message);

        await _cluster.RunAsync(12);
        Assert.Equal([Worker], _cluster.Actions);
        Assert.Equal(new("server-2", MachinePart.ControlPlane), (await Orders.ReadAsync(Token)).Order!.Turn);

        await ReportAsync(s_new, s_nodes);
        Assert.Equal(RolloutState.Done, (await _cluster.RunToEndAsync()).State);
        Assert.Equal(UpgradeState.Done, (await Orders.ReadAsync(Token)).Order!.State);
    }

    [Theory]
    [InlineData(Rollout.Upgrade)]
    [InlineData(Rollout.CaRotation)]
    public async Task A_pause_holds_it_without_timing_out_and_the_status_says_so(string kind)
    {
        await _cluster.Board.SetPauseAsync(new AutomationPause("test", default), Token);
        await StartAsync(kind);
        var before = (await FirstAsync()).Revision;
        await _cluster.RunAsync(1);
        _cluster.Time.Advance(TimeSpan.FromHours(1));
        await _cluster.RunAsync(1);

        var held = await FirstAsync();
        Assert.Equal(
            (RolloutState.Running, DisruptionPolicy.PausedMessage, before),
            (held.State, held.Message, held.Revision)
        );

        await _cluster.Board.SetPauseAsync(null, Token);
        await _cluster.RunAsync(3);
        Assert.True(
            await FirstAsync() is { State: RolloutState.Running, Message: not DisruptionPolicy.PausedMessage } moved
                && moved.Revision > before
        );
    }

    [Fact]
    public async Task An_upgrade_fails_after_five_minutes_without_progress_and_witnesses_learn_of_it()
    {
        await StartAsync(Rollout.Upgrade);
        await _cluster.RunAsync(2);
        Assert.Equal("upgrading", Describe(await FirstAsync(), "server-2"));

        _cluster.Time.Advance(TimeSpan.FromMinutes(5));
        await _cluster.RunAsync(2);

        Assert.StartsWith(
            "no progress for 5 minutes: server-2",
            (await FirstAsync()).Message,
            StringComparison.Ordinal
        );
        var copy = await _cluster.Notes.ReadNoteAsync(RolloutTopic.Upgrade.WitnessKey, Token);
        Assert.Equal(UpgradeState.Failed, UpgradeOrders.Parse(copy, UpgradeJson.Default.UpgradeOrder)!.State);
    }

    // As in rancher/rancher 26020, where such an upgrade never ends and blocks other work.
    [Fact]
    public async Task A_worker_that_is_off_does_not_keep_an_upgrade_open_and_is_shown_as_skipped()
    {
        await StartAsync(Rollout.Upgrade);
        _cluster[Worker].StaysOff = true;
        _cluster[Worker].PowerOff();
        await ReportAsync(s_new, "server-1", "server-2");

        await _cluster.RunAsync(2);

        var ended = await FirstAsync();
        Assert.Equal((RolloutState.Done, "skipped (its node is not ready)"), (ended.State, Describe(ended, Worker)));
        await StartAsync(Rollout.Settings);
    }

    [Fact]
    public async Task Release_0_3_sees_no_turn_of_an_upgrade_and_can_end_it_without_the_record()
    {
        await StartAsync(Rollout.Upgrade);
        await _cluster.RunAsync(2);
        using var record = JsonDocument.Parse(
            RolloutTopic.Turns.TextIn(await RolloutTopic.Turns.FindAsync(_cluster.Api, Token))!
        );
        Assert.False(record.RootElement.TryGetProperty("latest", out _));

        var kept = await Orders.ReadAsync(Token);
        await Orders.TryWriteAsync(kept, kept.Order! with { State = UpgradeState.Done, Turn = null }, Token);

        Assert.Equal(RolloutState.Done, (await FirstAsync()).State);
        await StartAsync(Rollout.Reboot);
    }

    [Fact]
    public async Task A_machine_that_misses_the_last_CA_revision_is_shown_and_blocks_nothing()
    {
        await StartAsync(Rollout.CaRotation);
        await _cluster.RunAsync(1);
        await ApplyEverywhereAsync(s_nodes);
        await _cluster.RunAsync(1);
        await ApplyEverywhereAsync("server-1", "server-2");
        await _cluster.RunAsync(1);

        var rotation = await FirstAsync();
        Assert.Equal((RolloutState.Running, Worker), (rotation.State, rotation.Current?.Machine));
        await StartAsync(Rollout.Reboot);
        Assert.Equal(RolloutState.Done, (await _cluster.RunToEndAsync()).State);

        await ApplyEverywhereAsync(s_nodes);
        await _cluster.RunAsync(1);
        Assert.DoesNotContain((await Admin.ReadAsync(Token)).Rollouts, rollout => rollout.IsActive);
    }

    [Fact]
    public async Task A_turn_is_not_charged_the_time_of_a_rotation_that_overtook_it()
    {
        await StartAsync(Rollout.Settings);
        await _cluster.RunAsync(1);
        _cluster["server-2"].StaysOff = true;
        _cluster["server-2"].PowerOff();
        Assert.True(await _cluster.RunAsync(1) is { Current: { Machine: "server-2", Phase: TurnPhase.Waiting } });
        await StartAsync(Rollout.CaRotation);
        await _cluster.RunAsync(1);
        _cluster.Time.Advance(TimeSpan.FromHours(1));

        await Admin.CancelAsync(force: false, _ => { }, Token);

        Assert.Equal(RolloutState.Running, (await _cluster.RunAsync(3))!.State);
    }

    [Fact]
    public async Task Witnesses_learn_of_a_cancelled_upgrade_although_another_rollout_is_next()
    {
        await StartAsync(Rollout.CaRotation);
        await StartAsync(Rollout.Upgrade);
        await _cluster.RunAsync(2);

        await Admin.CancelAsync(force: false, _ => { }, Token);
        await _cluster.RunAsync(1);

        var copy = await _cluster.Notes.ReadNoteAsync(RolloutTopic.Upgrade.WitnessKey, Token);
        Assert.Equal(UpgradeState.Failed, UpgradeOrders.Parse(copy, UpgradeJson.Default.UpgradeOrder)!.State);
        Assert.Equal(["CA rotation is in progress"], (await Admin.ReadAsync(Token)).Warnings);
    }

    [Fact]
    public async Task A_cancelled_rotation_is_shown_as_cancelled_and_the_next_one_is_not()
    {
        await StartAsync(Rollout.CaRotation);
        await _cluster.RunAsync(1);
        await Admin.CancelAsync(force: false, _ => { }, Token);
        Assert.Equal(RolloutState.Cancelled, await FinishAsync());

        var replacement = new AuthorityReplacement(_cluster.Api, OpenPki(), null, _cluster.Time);
        await replacement.BeginAsync([PkiDirectory.ClusterCa], keepsFormer: true, Token);
        Assert.Equal(RolloutState.Done, await FinishAsync());

        async Task<RolloutState> FinishAsync()
        {
            for (var step = 0; step < 4; step++)
            {
                await ApplyEverywhereAsync(s_nodes);
                await _cluster.RunAsync(1);
            }

            return (await FirstAsync()).State;
        }
    }

    [Fact]
    public async Task The_cleanup_of_a_rotation_spares_the_keys_of_the_next()
    {
        var pki = CreatePki();
        var keys = new AuthorityKeys(_cluster.Api, pki);
        var finished = AuthorityTrust.Of([new("old", "pem")]);
        await Plans.WriteAsync(
            new(0, PkiDirectory.Authorities.Keys.ToDictionary(name => name, _ => finished)),
            null,
            Token
        );
        await keys.AddAsync([new("next", "key")], Token);

        await _cluster.RunAsync(1);

        Assert.Equal("key", await keys.GetAsync("next", Token));
    }

    [Theory]
    [InlineData("old new", "new", "old")] // being distributed
    [InlineData("new old", "new", "new old")] // the old one is being removed
    [InlineData("new old", "old", "new old")] // being rolled back
    public void A_cancelled_rotation_keeps_every_CA_that_has_signed(string trusted, string wanted, string expected)
    {
        var trust = AuthorityTrust.Of([.. trusted.Split(' ').Select(id => new TrustedAuthority(id, id))]) with
        {
            Wanted = new(wanted, wanted),
            Former = new("old", "old"),
            KeepsFormer = false,
        };
        var requested = new AuthorityPlan(1, new Dictionary<string, AuthorityTrust> { ["ca"] = trust });
        var plan = requested.With("ca", AuthorityPlanner.Cancel(AuthorityPlanner.Cancel(trust)));

        plan = AuthorityPlanner.Next(plan, isTakenUp: true) ?? plan;

        Assert.False(plan.Fulfils(requested));
        Assert.True(plan.IsSettled);
        Assert.Equal(expected, string.Join(' ', plan.Authorities["ca"].Trusted.Select(ca => ca.Id)));
    }

    [Theory]
    [InlineData("")]
    [InlineData("{}")]
    [InlineData("""{"revision":1,"authorities":{}}""")]
    [InlineData("""{"revision":1,"authorities":{"ca":null}}""")]
    public async Task A_damaged_CA_plan_is_reported_and_stops_no_other_rollout(string text)
    {
        await RolloutTopic.Rotation.TryWriteAsync(_cluster.Api, null, text, Token);

        Assert.Contains("is damaged", Assert.Single((await Admin.ReadAsync(Token)).Warnings), StringComparison.Ordinal);
        await StartAsync(Rollout.Reboot);
        Assert.Equal(RolloutState.Done, (await _cluster.RunToEndAsync()).State);
    }

    private static string Describe(Rollout rollout, string machine) =>
        rollout.Describe(rollout.Turns.Single(turn => turn.Machine == machine));

    private async Task<Rollout> FirstAsync() => (await Admin.ReadAsync(Token)).Rollouts[0];

    private PkiDirectory OpenPki() => new(_cluster["server-1"].Data.Pki, _cluster.Time, NullLogger.Instance);

    private PkiDirectory CreatePki()
    {
        var pki = OpenPki();
        pki.EnsureAuthorities();
        new EncryptionKeyFile(pki.PathOf(PkiDirectory.EncryptionKey)).Add(new byte[32]);
        return pki;
    }

    private async Task StartAsync(string kind)
    {
        switch (kind)
        {
            case Rollout.Upgrade:
                await ReportAsync(s_old, s_nodes);
                await Orders.GiveAsync(new(s_new), [], replace: false, Token);
                break;
            case Rollout.CaRotation:
                Annotate(s_nodes, MachineIdentity.IdAnnotation, _ => "id");
                var replacement = new AuthorityReplacement(_cluster.Api, CreatePki(), null, _cluster.Time);
                await replacement.BeginAsync([PkiDirectory.ClusterCa], keepsFormer: true, Token);
                break;
            default:
                var rollout = new Rollout
                {
                    Id = Rollout.NewId(),
                    Kind = kind,
                    Cause = "test",
                    Turns = [new(Worker), new("server-2")],
                };
                await _cluster.Store.StartAsync(rollout, Token);
                break;
        }
    }

    private Task ReportAsync(ProgramId running, params string[] nodes)
    {
        Annotate(nodes, ProgramReport.Annotation, name => Report(isServer: name != Worker));
        var witness = _cluster.Etcd.Members.Single(member => member.Describe() == SteppedCluster.Witness).Name;
        return _cluster.Notes.WriteNoteAsync(
            RolloutTopic.Upgrade.WitnessReports + witness,
            Report(isServer: false),
            Token
        );

        string Report(bool isServer) =>
            JsonSerializer.Serialize(
                new ProgramReport
                {
                    ControlPlane = isServer ? running : null,
                    Node = running,
                    Holds = s_new.Hash,
                },
                UpgradeJson.Default.ProgramReport
            );
    }

    private async Task ApplyEverywhereAsync(params string[] nodes)
    {
        var report = RotationProgress.ReportOf((await Plans.ReadAsync(Token))!.Value.Plan);
        Annotate(nodes, RolloutTopic.RotationAnnotation, _ => report);
        var reportKey = RolloutTopic.Rotation.WitnessReports + SteppedCluster.Witness;
        await _cluster.Notes.WriteNoteAsync(reportKey, report, Token);
    }

    private void Annotate(string[] nodes, string key, Func<string, string> value)
    {
        foreach (var name in nodes)
        {
            _cluster.ChangeNode(name, node => (node.Metadata.Annotations ??= [])[key] = value(name));
        }
    }
}
