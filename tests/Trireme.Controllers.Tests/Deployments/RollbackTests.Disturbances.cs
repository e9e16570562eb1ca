using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.Deployments;

namespace Trireme.Controllers.Tests.Deployments;

/// <content>A release is not blamed for what happens to nodes and to its database.</content>
public sealed partial class RollbackTests
{
    private static readonly TimeSpan s_longStep = TimeSpan.FromSeconds(2);

    private List<Pod> WebPods => [.. _harness.Api.PeekAll<Pod>().Where(pod => pod.Metadata.Name != "db")];

    private bool IsWatched =>
        _harness.Api.PeekAll<ReplicaSet>().Any(replicaSet => FallbackMark.Of(replicaSet) is not null);

    [Theory]
    [InlineData("node fails")]
    [InlineData("node is cut off")]
    [InlineData("node is unhealthy")]
    [InlineData("node is drained")]
    [InlineData("database restarts")]
    [InlineData("database is replaced")]
    [InlineData("database switches over")]
    public async Task A_good_release_stays_even_if_its_requests_fail_before_the_cause_is_noticed(string cause)
    {
        await ServeWellAsync();

        Complain();
        await StaysForAsync(20);
        await DisturbAsync(cause);
        await _harness.UntilEventAsync(
            recorded => recorded.Reason == ReleaseJudge.Deferred || RolledBack is not null,
            s_step
        );
        Complain();

        await _harness.UntilAsync(() => !IsWatched || RolledBack is not null, s_longStep);
        Assert.Null(RolledBack);
    }

    [Fact]
    public async Task A_complaint_counts_only_from_the_ingress()
    {
        await ServeWellAsync();

        for (var round = 0; round < 4; round++)
        {
            Complain(source: "kubelet");
            await StaysForAsync(30);
        }

        Assert.Null(RolledBack);
    }

    [Theory]
    [InlineData(Objects.Ns, 7)]
    [InlineData("databases", 4)]
    public async Task Failing_requests_count_again_only_when_the_database_is_back(string space, int minutes)
    {
        await ServeWellAsync(space);
        await SeedAsync(Database(space, isReady: false));
        for (var minute = 0; minute < minutes; minute++)
        {
            Complain();
            await StaysForAsync(60);
        }

        await SeedAsync(Database(space));
        await StaysForAsync(120);
        Complain();

        await _harness.UntilAsync(() => RolledBack?.Reason == "RequestsFailing", s_step);
    }

    [Theory]
    [InlineData(Objects.Ns, false)]
    [InlineData("databases", true)]
    public async Task A_good_release_stays_while_a_neighbour_waits_for_its_failed_node(string space, bool hasClaim)
    {
        await ServeWellAsync(space);
        var neighbour = Database(space);
        neighbour.Spec!.Volumes = hasClaim ? neighbour.Spec.Volumes : null;
        await SeedAsync(neighbour);
        await DisturbAsync("node fails");
        await SeedAsync(Database(space, isReady: false));

        for (var minute = 0; minute < 8; minute++)
        {
            Complain();
            await StaysForAsync(60);
        }

        Assert.True(IsWatched);
    }

    [Theory]
    [InlineData(60, false, false)]
    [InlineData(60, true, true)]
    [InlineData(1, false, true)]
    public async Task A_clean_exit_after_some_work_is_no_crash(int secondsOfWork, bool isProbed, bool isCrash)
    {
        await ServeWellAsync(change: web =>
            web.Spec!.Template!.Spec!.Containers![0].LivenessProbe = isProbed
                ? new() { TcpSocket = new() { Port = 80 } }
                : null
        );

        Crash(restarts: 3);
        foreach (var pod in WebPods)
        {
            var container = pod.Status!.ContainerStatuses![0];
            var exit = container.State!.Terminated!;
            (exit.ExitCode, exit.StartedAt) = (0, exit.FinishedAt!.Value.AddSeconds(-secondsOfWork));
            (container.LastState, container.State) = (container.State, new() { Waiting = new() });
            _harness.Api.Seed(pod);
        }

        await (isCrash ? _harness.UntilAsync(() => RolledBack is not null, s_step) : StaysForAsync(120));
        Assert.Equal(isCrash ? "Crashing" : null, RolledBack?.Reason);
    }

    [Fact]
    public async Task Crashes_during_an_outage_do_not_add_to_later_ones()
    {
        await ServeWellAsync();
        await DisturbAsync("database restarts");
        Crash(restarts: 4);
        await StaysForAsync(120);
        WebPods.ForEach(pod => _harness.SetReady(pod, true));

        Crash(restarts: 5);
        await StaysForAsync(60);

        Crash(restarts: 7);
        await _harness.UntilAsync(() => RolledBack?.Reason == "Crashing", s_step);
    }

    [Theory]
    [InlineData("hangs", "NotReady")]
    [InlineData("missing", "CannotStart")]
    [InlineData("pending", "ProgressDeadlineExceeded")]
    public async Task A_bad_release_gets_its_whole_time_after_a_node_failure_and_no_more(string image, string reason)
    {
        _harness.Api.Seed(Objects.Node("n2"));
        await StartAsync(deployment => deployment.Spec!.ProgressDeadlineSeconds = image == "pending" ? 40 : 600);
        await DisturbAsync("node fails");

        await ReleaseAsync(image);

        await StaysForAsync(90);
        await _harness.UntilAsync(() => RolledBack?.Reason == reason, s_step);
    }

    [Theory]
    [InlineData(Objects.Ns, 10)]
    [InlineData("unrelated", 0)]
    public async Task Old_and_unrelated_failures_do_not_protect_a_bad_release(string space, int minutesAgo)
    {
        SeedSurroundings(space);
        await StartAsync();
        var pod = Database(space);
        pod.Spec!.Volumes = null;
        await SeedAsync(pod);
        await DisturbAsync("node fails");
        _harness.Time.Advance(TimeSpan.FromMinutes(2));
        await SeedAsync(Database(space, isReady: false));
        _harness.Time.Advance(TimeSpan.FromMinutes(minutesAgo));
        _harness.Kubelet = RunWeb;

        await ReleaseAsync("crashes");

        await _harness.UntilAsync(() => RolledBack is not null, s_step);
        Assert.DoesNotContain(_harness.Events.All, recorded => recorded.Reason == ReleaseJudge.Deferred);
    }

    [Theory]
    [InlineData("hangs", true)]
    [InlineData("web:2", false)]
    public async Task An_endless_outage_does_not_keep_a_release_waiting(string image, bool isRolledBack)
    {
        SeedSurroundings(Objects.Ns);
        await StartAsync();
        _harness.Kubelet = RunWeb;
        await ReleaseAsync(image);
        await _harness.UntilAsync(() => IsWatched);
        await SeedAsync(Database(Objects.Ns, isReady: false));
        await _harness.StaysAsync(
            () => IsWatched && RolledBack is null,
            TimeSpan.FromMinutes(25),
            TimeSpan.FromSeconds(10)
        );

        await _harness.UntilAsync(() => !IsWatched || RolledBack is not null, s_longStep);

        Assert.Equal(isRolledBack, RolledBack is not null);
        Assert.Equal(!isRolledBack, _harness.Events.All.Any(recorded => recorded.Reason == "ReleaseNotJudged"));
    }

    [Theory]
    [InlineData("stateless", Objects.Ns, 200)]
    [InlineData("scaled to zero", Objects.Ns, 200)]
    [InlineData("stateful", "unrelated", 380)]
    public async Task A_neighbour_that_stays_down_protects_a_bad_release_only_for_minutes(
        string kind,
        string space,
        int seconds
    )
    {
        await ServeWellAsync(space);
        var neighbour = Database(space);
        neighbour.Spec!.Volumes = kind == "stateless" ? null : neighbour.Spec.Volumes;
        await SeedAsync(neighbour);
        await SeedAsync(Database(space, isReady: false));
        if (kind == "scaled to zero")
        {
            _harness.Api.Remove<Pod>(space, "db");
        }

        await StaysForAsync(seconds);
        Complain();

        await _harness.UntilAsync(() => RolledBack?.Reason == "RequestsFailing", s_step);
    }

    [Fact]
    public async Task A_rollout_keeps_its_old_pods_while_the_verdict_is_deferred()
    {
        _harness.Api.Seed(Objects.Node("n2"));
        await StartAsync();
        _harness.Kubelet = null;
        await DisturbAsync("node is drained");
        await ReleaseAsync("web:2");
        await _harness.UntilAsync(() => WebPods.Exists(pod => ImageOf(pod) != Good));
        Complain();
        await _harness.UntilEventAsync(recorded => recorded.Reason == ReleaseJudge.Deferred);

        _harness.Kubelet = Run;

        await _harness.StaysAsync(() => WebPods.Count(pod => ImageOf(pod) == Good) == 3, TimeSpan.FromMinutes(1));
        await _harness.UntilAsync(() => Runs("web:2"), s_step);
    }

    private Task StaysForAsync(int seconds) =>
        _harness.StaysAsync(() => RolledBack is null, TimeSpan.FromSeconds(seconds), s_longStep);

    private void RunWeb(Pod pod)
    {
        if (pod.Metadata.Name != "db")
        {
            Run(pod);
        }
    }

    private void SeedSurroundings(string space)
    {
        var service = Objects.Service("db");
        (service.Metadata.Namespace, service.Spec!.Selector) = (space, new() { ["role"] = "primary" });
        _harness.Api.Seed(service);
        _harness.Api.Seed(Objects.Node("n2"));
        _harness.Api.Seed(Database(space));
    }

    private async Task ServeWellAsync(string databaseNamespace = Objects.Ns, Action<Deployment>? change = null)
    {
        SeedSurroundings(databaseNamespace);
        await StartAsync(change);
        await ReleaseAsync("web:2");
        await _harness.UntilAsync(
            () =>
                Web is var web
                && DeploymentConditions.IsComplete(web, web.Status!)
                && WebPods.TrueForAll(pod => ImageOf(pod) == "web:2"),
            s_step
        );
        _harness.Kubelet = null;
        await StaysForAsync(20);
    }

    private Pod Database(string space, bool isReady = true)
    {
        var pod = Objects.Pod("db", ready: isReady, node: "n2", labels: new() { ["role"] = "primary" });
        pod.Metadata.Namespace = space;
        pod.Spec!.Volumes =
        [
            new()
            {
                Name = "data",
                PersistentVolumeClaim = new() { ClaimName = "data" },
            },
        ];
        pod.Status!.Conditions![0].LastTransitionTime = _harness.Time.GetUtcNow();
        return pod;
    }

    // The clock stands still until the controller has seen the change.
    private async Task SeedAsync<T>(T changed)
        where T : class, IKubernetesObject<T>
    {
        changed.Metadata.Uid = _harness.Api.Peek<T>(changed.Metadata.Namespace, changed.Metadata.Name!)?.Metadata.Uid;
        _harness.Api.Seed(changed);
        await TestKit.Eventually.HoldsAsync(
            () => _harness.IsCurrent(_harness.Informers.For<T>().Indexer),
            "the cache has the change"
        );
    }

    private async Task DisturbAsync(string cause)
    {
        var (node, database) = (Objects.Node("n2", cause == "node fails" ? "Unknown" : "True"), Database(Objects.Ns));
        switch (cause)
        {
            case "node is cut off":
                node.Metadata.Annotations = new() { [FailoverAnnotations.UnreachablePeers] = "n3" };
                break;
            case "node is unhealthy":
                node.Spec!.Taints = [new() { Key = NodeProblems.Taint, Effect = "NoSchedule" }];
                break;
            case "node is drained":
                node.Spec!.Unschedulable = true;
                break;
            case "database restarts":
                database.Status!.ContainerStatuses = [new() { Name = "web", RestartCount = 1 }];
                break;
            case "database is replaced":
                _harness.Api.Remove<Pod>(Objects.Ns, "db");
                break;
            case "database switches over":
                database.Metadata.Labels!["role"] = "replica";
                break;
        }

        await (cause.StartsWith("node", StringComparison.Ordinal) ? SeedAsync(node) : SeedAsync(database));
    }

    private void Complain(string source = "trireme-ingress") =>
        _harness.Api.Seed(
            new Event
            {
                Metadata = new() { Namespace = Objects.Ns, Name = "complaint" },
                InvolvedObject = new()
                {
                    Namespace = Objects.Ns,
                    Uid = WebPods.First(pod => ImageOf(pod) != Good).Metadata.Uid,
                },
                Source = new() { Component = source },
                Reason = FailoverAnnotations.ReleaseFailing,
                Message = "half of the requests fail",
                LastTimestamp = _harness.Time.GetUtcNow(),
            }
        );

    private void Crash(int restarts)
    {
        var now = _harness.Time.GetUtcNow();
        foreach (var pod in WebPods)
        {
            var exit = new ContainerState
            {
                Terminated = new() { ExitCode = 1, FinishedAt = now },
            };
            pod.Status!.Conditions =
            [
                new()
                {
                    Type = "Ready",
                    Status = "False",
                    LastTransitionTime = now,
                },
            ];
            pod.Status.ContainerStatuses =
            [
                new()
                {
                    Name = "web",
                    RestartCount = restarts,
                    State = exit,
                },
            ];
            _harness.Api.Seed(pod);
        }
    }
}
