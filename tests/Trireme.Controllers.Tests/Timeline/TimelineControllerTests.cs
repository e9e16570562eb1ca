using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Client;
using Trireme.Controllers.Runtime;
using Trireme.Controllers.Timeline;

namespace Trireme.Controllers.Tests.Timeline;

public sealed partial class TimelineControllerTests : IAsyncDisposable
{
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(500);

    private readonly ControllerHarness _harness = new();

    private TimelineRecord? Stored =>
        TimelineRecord.Of(_harness.Api.Peek<ConfigMap>(TimelineRecord.Namespace, TimelineRecord.Name));

    private IReadOnlyList<TimelineEntry> Entries => Stored?.Entries ?? [];

    private int Writes => _harness.Api.Writes.Count(call => call.Key.Name == TimelineRecord.Name);

    [Fact]
    public async Task A_failover_is_recorded_with_its_cause_and_then_nothing_is_written()
    {
        await StartAsync();
        _harness.Api.Seed(Objects.Node("n1", "Unknown"));
        _harness.SetReady(_harness.Api.Peek<Pod>(Objects.Ns, "web-1")!, false);
        await SetReadyAsync(0);
        await UntilAsync(e =>
            e is { Type: TimelineEntry.Outage, Ongoing: true } && e.Message.Contains("n1", StringComparison.Ordinal)
        );

        _harness.Api.Remove<Pod>(Objects.Ns, "web-1");
        await _harness.UntilAsync(() => _harness.IsCurrent(_harness.Informers.For<Pod>().Indexer));
        Warn("FastFailover");
        await SetReadyAsync(1);

        await UntilAsync(e => e is { Type: TimelineEntry.Action, Subject: { Kind: "Deployment", Name: "web" } });
        await UntilAsync(e => e is { Type: TimelineEntry.Outage, Until: not null, Approximate: false });
        await UntilAsync(e => e is { Reason: "NotReady", Affects: ["Deployment default/web"] });
        var writes = Writes;
        await _harness.StaysAsync(() => Writes == writes, TimeSpan.FromHours(1), TimeSpan.FromMinutes(2));
    }

    [Theory]
    [InlineData("NetworkProblem", "ForwardingBlocked", 30, true)]
    [InlineData("DiskProblem", "Hung", 30, true)]
    [InlineData("DiskProblem", "Slow", 30, false)]
    [InlineData("RuntimeProblem", "Unresponsive", 30, false)]
    [InlineData("NetworkProblem", "ForwardingBlocked", 600, false)]
    public async Task An_outage_begins_when_the_only_replica_was_cut_off(
        string type,
        string reason,
        int secondsUntilNotReady,
        bool isBackdated
    )
    {
        await StartAsync();
        var node = Objects.Node("n1");
        node.Status!.Conditions!.Add(
            new()
            {
                Type = type,
                Status = "True",
                Reason = reason,
            }
        );
        _harness.Api.Seed(node);
        await UntilAsync(e => e.Reason == type);
        _harness.Time.Advance(TimeSpan.FromSeconds(secondsUntilNotReady));

        await SetReadyAsync(0);

        await UntilAsync(e => e.Type == TimelineEntry.Outage);
        var outage = Entries.Single(e => e.Type == TimelineEntry.Outage);
        Assert.Equal(isBackdated, outage.Time == Entries.Single(e => e.Reason == type).Time);
        Assert.Equal(isBackdated, outage.Approximate);
    }

    [Fact]
    public async Task Credentials_in_an_event_are_not_stored()
    {
        await StartAsync();

        Warn("Unhealthy", "Liveness probe failed: cannot reach postgres://app:hunter2@db/shop");

        await UntilAsync(e => e.Reason == "Unhealthy");
        Assert.EndsWith("postgres://[redacted]@db/shop", Entries.Single().Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Huge_events_images_and_conditions_hold_up_nothing()
    {
        await StartAsync();
        var dashes = new string('-', 500_000);
        var node = Objects.Node("n1", "False");
        node.Status!.Conditions![0].Message = dashes;
        node.Status.Conditions.AddRange(
            Enumerable
                .Range(0, 5000)
                .Select(i => new NodeCondition
                {
                    Type = "DiskProblem",
                    Status = "True",
                    Reason = $"R{i}",
                })
        );

        Warn("BackOff", $"It said {dashes}");
        await _harness.ChangeAsync<Deployment>("web", web => web.Spec!.Template!.Spec!.Containers![0].Image = dashes);
        _harness.Api.Seed(node);
        node.Spec!.Unschedulable = true;
        _harness.Api.Seed(node);
        _harness.Api.Seed(Objects.Deployment(1, "next"));

        await UntilAsync(e => e.Reason == "Cordoned");
        await UntilAsync(e => e is { Reason: "Created", Subject.Name: "next" });
        await UntilAsync(e => e.Message == "Pod web-1: It said …");
    }

    [Fact]
    public async Task Changes_are_named_without_their_values()
    {
        await StartAsync();
        await _harness.ChangeAsync<Deployment>("web", web =>
        {
            web.Spec!.Replicas = 2;
            web.Spec.Template!.Spec!.Containers![0].Image = "web:2";
            web.Spec.Template.Spec.Containers[0].Env = [new() { Name = "PASSWORD", Value = "hunter2" }];
        });

        await UntilAsync(e => e.Message == "from 1 to 2 replicas");
        await UntilAsync(e => e.Message == "image of web from web:1 to web:2, env of web");
    }

    [Fact]
    public async Task An_event_about_another_namespace_is_not_recorded()
    {
        await StartAsync();
        _harness.Api.Seed(
            new Event
            {
                Metadata = new() { Namespace = Objects.Ns, Name = "across" },
                InvolvedObject = new()
                {
                    Kind = "Deployment",
                    Namespace = "other",
                    Name = "web",
                },
                Type = "Warning",
                Reason = "Failed",
                Action = "Test",
                ReportingComponent = "test",
                ReportingInstance = "test",
                EventTime = _harness.Time.GetUtcNow(),
            }
        );
        Warn("BackOff");

        await UntilAsync(e => e.Reason == "BackOff");
        Assert.Single(Entries);
    }

    [Fact]
    public async Task Only_new_data_in_a_used_secret_is_a_change()
    {
        await StartAsync();

        _harness.Api.Seed(NewSecret("unused"));
        await _harness.ChangeAsync<Secret>("login", secret => secret.Metadata.Labels = Objects.Web);
        await _harness.ChangeAsync<Secret>("login", secret => secret.Data!["password"] = [2]);
        _harness.Api.Remove<Secret>(Objects.Ns, "login");

        await UntilAsync(e => e is { Reason: "Deleted", Affects: ["Deployment default/web"] });
        Assert.Equal(["DataChanged", "Deleted"], Entries.Select(e => e.Reason));
    }

    [Fact]
    public async Task A_standby_stores_what_its_predecessor_missed_and_repeats_nothing()
    {
        var standby = new TimelineController(_harness.Context);
        await StartAsync();
        Warn("BackOff");
        await _harness.ChangeAsync<Deployment>("web", web => web.Spec!.Replicas = 2);
        await SetReadyAsync(0);
        await _harness.UntilAsync(() => Entries.Count == 3, s_step);
        await _harness.EndTermAsync();
        await SetReadyAsync(1);
        await _harness.ChangeAsync<Deployment>("web", web => web.Metadata.Labels = Objects.Web);
        await _harness.UntilAsync(() => _harness.IsCurrent(_harness.Informers.For<Deployment>().Indexer));
        _harness.Time.Advance(TimeSpan.FromSeconds(5));

        using var term = CancellationTokenSource.CreateLinkedTokenSource(_harness.Token);
        var leading = standby.RunAsync(term.Token);
        Warn("Evicted");
        await UntilAsync(e => e.Reason == "Evicted");
        await term.CancelAsync();
        await leading;

        Assert.Equal(
            ["BackOff", "Evicted", "NotRecorded", "Scaled", "Unavailable"],
            Entries.Select(e => e.Reason).Order()
        );
        Assert.Contains(Entries, e => e is { Type: TimelineEntry.Outage, Ongoing: false, Approximate: false });
    }

    [Theory]
    [InlineData(3, 1)]
    [InlineData(4, 24)]
    public async Task A_gap_starts_at_the_last_renewal_of_a_leader_that_recorded(int transitions, int hours)
    {
        var now = _harness.Time.GetUtcNow();
        var map = new ConfigMap
        {
            Metadata = new() { Namespace = TimelineRecord.Namespace, Name = TimelineRecord.Name },
        };
        new TimelineRecord(now.AddDays(-2), now.AddDays(-1), []) { Term = 3 }.WriteTo(map);
        _harness.Api.Seed(map);
        _harness.Api.Seed(
            new Lease
            {
                Metadata = new() { Namespace = "kube-system", Name = "kube-controller-manager" },
                Spec = new() { LeaseTransitions = transitions, RenewTime = now.AddHours(-1) },
            }
        );
        var options = new ControllerManagerOptions
        {
            HealthPort = null,
            RecordsOutages = true,
            Controllers = ["timeline"],
        };
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_harness.Token);

        var manager = ControllerManager.RunAsync(
            options,
            _harness.Api,
            NullLoggerFactory.Instance,
            _harness.Time,
            stop.Token
        );
        await TestKit.Eventually.HoldsAsync(() => Entries.Count > 0, "the gap is stored");
        await stop.CancelAsync();
        await manager;

        Assert.Equal((now.AddHours(-hours), transitions + 1), (Entries[0].Time, Stored!.Term));
    }

    [Fact]
    public async Task Constant_change_and_failed_writes_lose_nothing_and_cause_few_writes()
    {
        await StartAsync();
        var (start, attempts) = (_harness.Time.GetUtcNow(), 0);
        _harness.Api.Intercept = call =>
            call is { IsWrite: true, Key.Name: TimelineRecord.Name } && ++attempts % 3 == 0
                ? new ApiUnavailableException("down")
                : null;

        for (var i = 0; i < 100; i++)
        {
            await _harness.ChangeAsync<Deployment>("web", web => web.Spec!.Replicas++);
            await _harness.StaysAsync(() => true, 2 * s_step, s_step);
        }

        await _harness.UntilAsync(() => Entries.Count == 100, s_step);
        Assert.InRange(attempts, 1, 21 + ((_harness.Time.GetUtcNow() - start).TotalSeconds / 15));
    }

    [Fact]
    public void A_quick_start_is_no_outage_and_a_slow_one_keeps_its_longest_cause()
    {
        var seen = new Observations(_harness.Time);
        var outage = new TimelineEntry(seen.Now, TimelineEntry.Outage, new("Deployment", "a", "b"), "Unavailable", "");
        seen.Begin(outage, seen.Now + Observations.StartupGrace);
        seen.End(outage.Subject, outage.Reason);
        Assert.Empty(seen.Take().Finished.Entries);

        seen.Begin(outage, seen.Now + Observations.StartupGrace);
        foreach (var cause in new[] { "no pod", "no image", "no image", "starting" })
        {
            seen.Explain(outage.Subject, outage.Reason, cause, isFinal: false);
            _harness.Time.Advance(TimeSpan.FromMinutes(1));
        }

        Assert.Equal("no image", seen.Take().Ongoing.Single().Message);
    }

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    private static Secret NewSecret(string name) =>
        new()
        {
            Metadata = new() { Namespace = Objects.Ns, Name = name },
            Type = "Opaque",
            Data = new() { ["password"] = [1] },
        };

    private async Task StartAsync()
    {
        var (web, set, pod) = (Objects.Deployment(1), Objects.ReplicaSet(1), Objects.Pod("web-1"));
        web.Spec!.Template!.Spec!.Containers![0].EnvFrom = [new() { SecretRef = new() { Name = "login" } }];
        set.Metadata.OwnerReferences =
        [
            OwnerReferences.ToController(await _harness.Api.CreateAsync(web, _harness.Token)),
        ];
        pod.Metadata.OwnerReferences = [OwnerReferences.ToController(_harness.Api.Seed(set))];
        _harness.Api.Seed(pod);
        _harness.Api.Seed(Objects.Node("n1"));
        _harness.Api.Seed(NewSecret("login"));
        await SetReadyAsync(1);
        _harness.Add(context => new TimelineController(context));
        await _harness.StartAsync();
        await _harness.UntilAsync(() =>
            Stored is not null && _harness.Api.Requests.Any(r => r is { Verb: "watch", Resource: "secrets" })
        );
    }

    private Task SetReadyAsync(int ready) =>
        _harness.ChangeAsync<Deployment>(
            "web",
            web => web.Status = new() { Replicas = 1, ReadyReplicas = ready },
            status: true
        );

    private Task UntilAsync(Func<TimelineEntry, bool> matches) =>
        _harness.UntilAsync(() => Entries.Any(matches), s_step);

    private void Warn(string reason, string? message = null, string type = "Warning", string pod = "web-1") =>
        _harness.Api.Seed(
            new Event
            {
                Metadata = new() { Namespace = Objects.Ns, Name = reason.ToLowerInvariant() },
                InvolvedObject = new()
                {
                    Kind = "Pod",
                    Namespace = Objects.Ns,
                    Name = pod,
                },
                Type = type,
                Reason = reason,
                Message = message,
                FirstTimestamp = _harness.Time.GetUtcNow(),
            }
        );
}
