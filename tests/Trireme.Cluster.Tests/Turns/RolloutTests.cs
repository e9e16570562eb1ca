using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Drains;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Turns;

namespace Trireme.Cluster.Tests.Turns;

public sealed class RolloutTests : IAsyncDisposable
{
    private const string Worker = "worker-1";

    private readonly SteppedCluster _cluster = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private RebootAdmin Admin => new(_cluster.Api, _cluster.Time);

    private IEnumerable<string> Evicted =>
        _cluster.Api.PeekAll<Pod>().Where(p => p.Metadata.DeletionTimestamp is not null).Select(p => p.Metadata.Name!);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task All_machines_reboot_once_with_the_leader_last_and_an_operators_cordon_stays()
    {
        _cluster.ChangeNode("server-2", node => node.Spec = new() { Unschedulable = true });
        await StartAsync(Reboot());
        await Assert.ThrowsAsync<PhaseException>(() => StartAsync(Reboot(Worker)));

        Assert.Equal(RolloutState.Done, (await _cluster.RunToEndAsync()).State);

        Assert.Equal([Worker, SteppedCluster.Witness, "server-2", "server-1"], _cluster.Actions);
        Assert.Equal(["server-2"], _cluster.Cordoned);
        Assert.False(_cluster.Etcd.Members[0].Status!.IsLeader);
        Assert.Null((await _cluster.Board.ReadAsync(Token)).Turn);
    }

    [Fact]
    public async Task A_machine_that_stays_off_stops_the_rest_and_releases_the_gate()
    {
        _cluster["server-2"].StaysOff = true;
        await StartAsync(Reboot("server-2", Worker));

        var ended = await _cluster.RunToEndAsync();

        Assert.Equal("server-2: still rebooting after 90 s: its node is not ready", ended.Message);
        Assert.Equal(["server-2"], _cluster.Actions);
        Assert.Equal(["server-2"], _cluster.Cordoned);
        Assert.Null((await _cluster.Board.ReadAsync(Token)).Turn);
        Assert.NotEmpty((await Admin.ReadAsync(Token)).Warnings());

        await Admin.CancelAsync(force: false, _ => { }, Token);

        Assert.Empty(_cluster.Cordoned);
        Assert.Empty((await Admin.ReadAsync(Token)).Warnings());
    }

    [Theory]
    [InlineData(TurnPhase.Waiting)]
    [InlineData(TurnPhase.Draining)]
    [InlineData(TurnPhase.Acting)]
    public async Task A_server_does_not_reboot_once_another_voter_has_failed(TurnPhase phase)
    {
        await StartAsync(Reboot("server-2"));
        await ReachAsync(phase);
        _cluster[SteppedCluster.Witness].StaysOff = true;
        _cluster[SteppedCluster.Witness].PowerOff();

        await AssertWaitsAsync("etcd member server-3 is down or lags behind");

        _cluster[SteppedCluster.Witness].StaysOff = false;
        await AssertRebootsAsync("server-2");
    }

    [Fact]
    public async Task A_machine_that_fails_after_its_turn_holds_back_the_next()
    {
        await StartAsync(Reboot(Worker, "server-2"));
        await _cluster.RunUntilAsync(rollout => rollout.Current?.Machine == "server-2");
        _cluster[Worker].StaysOff = true;
        _cluster[Worker].PowerOff();
        _cluster.Actions.Clear();

        await AssertWaitsAsync("worker-1 has failed since its reboot: its node is not ready");
    }

    [Fact]
    public async Task With_two_voters_a_reboot_needs_consent_to_the_outage()
    {
        _cluster.Etcd.Members.RemoveAt(2);
        await StartAsync(Reboot());
        Assert.Contains("--allow-downtime", (await _cluster.RunToEndAsync()).Message, StringComparison.Ordinal);

        await StartAsync(Reboot("server-2") with { AllowsDowntime = true });
        await AssertRebootsAsync("server-2");
    }

    [Fact]
    public async Task A_reboot_waits_for_the_evacuation_of_another_node()
    {
        var evacuation = new NodeEvacuation(_cluster.Time.GetUtcNow(), 1, "DiskProblem/ReadOnly");
        _cluster.ChangeNode("server-2", node =>
        {
            node.Spec = new()
            {
                Taints =
                [
                    new()
                    {
                        Key = NodeProblems.Taint,
                        Effect = "NoSchedule",
                        TimeAdded = evacuation.At,
                    },
                ],
            };
            (node.Metadata.Annotations ??= [])[NodeEvacuation.Annotation] = evacuation.ToString();
        });
        await StartAsync(Reboot(Worker));
        await AssertWaitsAsync("pods are moving off unhealthy node server-2");

        _cluster.Time.Advance(NodeEvacuation.Turn);
        await AssertRebootsAsync(Worker);
    }

    [Fact]
    public async Task A_pause_holds_a_drain_without_timing_out()
    {
        await StartAsync(Reboot(Worker));
        await ReachAsync(TurnPhase.Draining);
        await _cluster.Board.SetPauseAsync(new AutomationPause("test", default), Token);
        await _cluster.RunAsync(1);
        _cluster.Time.Advance(TimeSpan.FromHours(1));
        await AssertWaitsAsync(DisruptionPolicy.PausedMessage);

        await _cluster.Board.SetPauseAsync(null, Token);
        await AssertRebootsAsync(Worker);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_granted_reboot_does_not_run_after_a_restore_or_a_cancellation(bool isRestored)
    {
        await StartAsync(Reboot());
        var granted = await ReachAsync(TurnPhase.Acting);
        var old = granted with { Revision = granted.Revision - StoreSuccession.Margin };
        await (isRestored ? _cluster.Store.ChangeAsync(r => r.Update(old), Token) : _cluster.Store.CancelAsync(Token));

        Assert.Equal(RolloutState.Cancelled, (await _cluster.RunToEndAsync()).State);
        Assert.Empty(_cluster.Actions);
        Assert.Empty(_cluster.Cordoned);
    }

    [Fact]
    public async Task A_machine_that_lost_its_record_does_not_reboot_again()
    {
        await StartAsync(Reboot(Worker));
        await _cluster.RunUntilAsync(_ => _cluster.Actions.Count > 0);
        await File.WriteAllTextAsync(Path.Combine(_cluster[Worker].Data.Root, "turn.json"), "{\"kind", Token);

        await AssertRebootsAsync(Worker);
    }

    [Fact]
    public async Task A_restart_of_the_supervisor_does_not_count_as_a_reboot()
    {
        _cluster[Worker].IgnoresReboot = true;
        await StartAsync(Reboot());

        Assert.Equal(RolloutState.Failed, (await _cluster.RunToEndAsync()).State);
        Assert.Equal([Worker], _cluster.Actions);
    }

    [Fact]
    public async Task Replicas_leave_one_at_a_time_and_daemons_stay()
    {
        SeedReplicaSet(2);
        SeedPod("agent", Worker, "DaemonSet");
        SeedPod("a", Worker);
        SeedPod("b", Worker);
        await StartAsync(Reboot(Worker));
        await AssertWaitsAsync("ReplicaSet default/web has 1 of 2 pods ready");
        Assert.Equal(["a"], Evicted);

        SeedPod("c", "server-1");
        await _cluster.RunAsync(1);
        Assert.Equal(["a", "b"], Evicted);

        SeedPod("d", "server-1");
        _cluster.Api.Remove<Pod>("default", "a");
        await AssertWaitsAsync("pod default/b is stopping");

        _cluster.Api.Remove<Pod>("default", "b");
        await AssertRebootsAsync(Worker);
    }

    [Fact]
    public async Task A_pod_that_only_its_node_can_run_must_be_back_before_the_next_machine()
    {
        SeedReplicaSet(1);
        SeedPod("a", Worker);
        await StartAsync(Reboot(Worker, "server-2"));
        await _cluster.RunUntilAsync(_ => Evicted.Any());
        _cluster.Api.Remove<Pod>("default", "a");
        SeedPod("b", node: null);

        await ReachAsync(TurnPhase.Verifying);
        Assert.Equal("ReplicaSet default/web has 0 of 1 pods ready", (await _cluster.RunAsync(4))?.Current?.Message);
        Assert.Empty(_cluster.Cordoned);

        SeedPod("b", Worker);
        await AssertRebootsAsync(Worker, "server-2");
    }

    [Fact]
    public async Task A_budget_that_never_allows_the_eviction_spares_the_database_and_undoes_the_cordon()
    {
        var database = SeedPod("db", Worker, "StatefulSet");
        database.Metadata.Labels = null;
        database.Spec!.Volumes =
        [
            new()
            {
                Name = "data",
                PersistentVolumeClaim = new() { ClaimName = "data" },
            },
        ];
        _cluster.Api.Seed(database);
        SeedPod("a", Worker);
        _cluster.Api.Seed(
            new PodDisruptionBudget
            {
                Metadata = new() { Namespace = "default", Name = "strict" },
                Spec = new() { Selector = new() { MatchLabels = new() { ["app"] = "web" } } },
                Status = new()
                {
                    ObservedGeneration = 1,
                    DisruptionsAllowed = 0,
                    CurrentHealthy = 1,
                    DesiredHealthy = 1,
                    ExpectedPods = 1,
                },
            }
        );
        await StartAsync(Reboot());

        Assert.Matches("^worker-1: still draining .* default/a: .*strict", (await _cluster.RunToEndAsync()).Message);
        Assert.Empty(_cluster.Actions.Concat(_cluster.Cordoned).Concat(Evicted));
    }

    [Fact]
    public async Task A_leader_that_its_budget_protects_does_not_keep_the_replicas_on_its_node()
    {
        var leader = SeedPod("db-1", Worker, "Cluster");
        leader.Metadata.Labels = new() { ["role"] = "primary" };
        _cluster.Api.Seed(leader);
        SeedPod("db-2", Worker, "Cluster");
        SeedPod("db-3", Worker, "Cluster");
        _cluster.Api.Seed(
            new PodDisruptionBudget
            {
                Metadata = new() { Namespace = "default", Name = "primary" },
                Spec = new() { Selector = new() { MatchLabels = leader.Metadata.Labels } },
                Status = new()
                {
                    ObservedGeneration = 1,
                    DisruptionsAllowed = 0,
                    CurrentHealthy = 1,
                    DesiredHealthy = 1,
                    ExpectedPods = 1,
                },
            }
        );
        var (drain, node) = (new NodeDrain(_cluster.Api, _cluster.Time), _cluster.Api.Peek<Node>(null, Worker)!);
        var plan = await drain.PlanAsync(Worker, Token);

        await drain.StepAsync(node, plan, TimeSpan.Zero, Token);
        await drain.StepAsync(node, plan, TimeSpan.Zero, Token);

        Assert.Equal(["db-2"], Evicted);
    }

    [Fact]
    public async Task A_pod_without_a_controller_is_only_evicted_by_force_and_never_by_a_dry_run()
    {
        SeedPod("bare", Worker, owner: null);
        await StartAsync(Reboot("server-2", Worker));
        Assert.Contains("default/bare", (await _cluster.RunToEndAsync()).Message, StringComparison.Ordinal);

        var plan = await Admin.PlanAsync(Reboot(Worker) with { Force = true }, Token);
        Assert.Equal(["default/bare"], Assert.Single(plan.Turns).Evictions);
        Assert.Empty(plan.Obstacles.Concat(_cluster.Actions).Concat(Evicted));

        await StartAsync(Reboot(Worker) with { Force = true });
        await AssertWaitsAsync("pod default/bare is stopping");
    }

    [Fact]
    public async Task A_storage_node_without_pods_waits_for_Ceph_before_and_after()
    {
        SeedCopies("server-1", Worker);
        await StartAsync(Reboot(Worker));
        await AssertWaitsAsync("replicated volumes would have too few copies and block");

        SeedCopies("server-1", "server-2", Worker);
        await ReachAsync(TurnPhase.Verifying);
        SeedCopies("server-1", "server-2");
        Assert.Contains("2 of 3 copies", (await _cluster.RunAsync(3))?.Current?.Message, StringComparison.Ordinal);

        SeedCopies("server-1", "server-2", Worker);
        await AssertRebootsAsync(Worker);
    }

    [Fact]
    public async Task Updates_cause_one_reboot_in_each_window_and_a_file_that_survives_causes_none()
    {
        var file = _cluster[Worker].RequiredFile;
        await File.WriteAllTextAsync(file, "", Token);
        Assert.Null(await _cluster.RunAsync(2));
        _cluster.Window = "13:00-14:00";
        Assert.Null(await _cluster.RunAsync(2));
        Assert.Equal([Worker], (await Admin.ReadAsync(Token)).Required);

        _cluster.Time.Advance(TimeSpan.FromHours(1));
        await AssertRebootsAsync(Worker);
        Assert.Empty((await Admin.ReadAsync(Token)).Required);

        File.SetLastWriteTimeUtc(file, DateTime.UnixEpoch);
        await AssertRebootsAsync(Worker);

        _cluster.Time.Advance(TimeSpan.FromDays(1));
        await AssertRebootsAsync(Worker, Worker);
    }

    [Fact]
    public async Task A_failure_suspends_automatic_reboots_until_it_is_cleared()
    {
        _cluster.Window = "00:00-24:00";
        _cluster[SteppedCluster.Witness].IgnoresReboot = true;
        await File.WriteAllTextAsync(_cluster[SteppedCluster.Witness].RequiredFile, "", Token);
        var failed = await _cluster.RunToEndAsync();
        await File.WriteAllTextAsync(_cluster[Worker].RequiredFile, "", Token);
        Assert.Equal(failed.Id, (await _cluster.RunAsync(3))?.Id);

        await Admin.CancelAsync(force: false, _ => { }, Token);
        await AssertRebootsAsync(SteppedCluster.Witness, Worker);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_automatic_reboot_waits_for_a_Job_or_skips_its_node(bool finishes)
    {
        _cluster.Window = "12:00-14:00";
        SeedPod("report", Worker, "Job");
        await File.WriteAllTextAsync(_cluster[Worker].RequiredFile, "", Token);
        await _cluster.RunUntilAsync(rollout =>
            rollout.Current?.Message?.Contains("runs to completion", StringComparison.Ordinal) == true
        );

        if (finishes)
        {
            _cluster.Api.Remove<Pod>("default", "report");
        }
        else
        {
            _cluster.Time.Advance(TimeSpan.FromMinutes(6));
        }

        await AssertRebootsAsync(finishes ? [Worker] : []);
        Assert.Empty(Evicted);
    }

    // https://github.com/aws/karpenter-provider-aws/issues/5786 and 7259
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_automatic_reboot_skips_a_protected_pod_that_starts_or_terminates(bool isStarting)
    {
        _cluster.Window = "12:00-14:00";
        SeedPod("neighbour", Worker);
        var pod = SeedPod("worker", Worker);
        pod.Metadata.Annotations = new() { ["karpenter.sh/do-not-disrupt"] = "true" };
        if (isStarting)
        {
            pod.Status!.Phase = "Pending";
            pod.Status.InitContainerStatuses =
            [
                new()
                {
                    Name = "restore",
                    State = new() { Running = new() },
                },
            ];
        }
        else
        {
            pod.Metadata.DeletionTimestamp = _cluster.Time.GetUtcNow().AddHours(6);
        }

        _cluster.Api.Seed(pod);
        await File.WriteAllTextAsync(_cluster[Worker].RequiredFile, "", Token);
        await _cluster.RunUntilAsync(rollout =>
            isStarting || rollout.Current?.Message?.Contains("do-not-disrupt", StringComparison.Ordinal) == true
        );
        _cluster.Time.Advance(TimeSpan.FromMinutes(isStarting ? 0 : 6));

        await AssertRebootsAsync();
        Assert.Equal(isStarting ? [] : ["worker"], Evicted);
    }

    [Fact]
    public async Task A_drain_that_outlasts_the_window_is_undone()
    {
        _cluster.Window = "12:00-12:05";
        SeedPod("slow", Worker);
        await File.WriteAllTextAsync(_cluster[Worker].RequiredFile, "", Token);
        await _cluster.RunUntilAsync(_ => Evicted.Any());

        _cluster.Time.Advance(TimeSpan.FromMinutes(5));

        await AssertRebootsAsync();
    }

    [Fact]
    public async Task Settings_skip_a_machine_that_is_off_and_are_reverted_in_reverse_after_a_failure()
    {
        _cluster[SteppedCluster.Witness].StaysOff = true;
        _cluster[SteppedCluster.Witness].PowerOff();
        _cluster["server-1"].RejectedSetting = "new";
        await StartAsync(
            Reboot() with
            {
                Kind = Rollout.Settings,
                Argument = "new",
                RevertArgument = "old",
                SkipsUnavailable = true,
                KeepsEtcdRunning = true,
            }
        );

        var ended = await _cluster.RunToEndAsync();

        Assert.Equal((RolloutState.Failed, "server-1: it broke"), (ended.State, ended.Message));
        Assert.Equal(["server-2=new", "server-1=new", "server-1=old", "server-2=old"], _cluster.Actions);
    }

    private static Rollout Reboot(params string[] machines) =>
        new()
        {
            Id = Rollout.NewId(),
            Kind = Rollout.Reboot,
            Cause = "test",
            TimeoutSeconds = 90,
            Turns = [.. machines.Select(name => new Turn(name))],
        };

    private static PodSpec Spec(string? node) =>
        new()
        {
            NodeName = node,
            TerminationGracePeriodSeconds = 30,
            Containers = [new() { Name = "app", Image = "app" }],
        };

    private Task StartAsync(Rollout rollout) => _cluster.Store.StartAsync(rollout, Token);

    private Task<Rollout> ReachAsync(TurnPhase phase) =>
        _cluster.RunUntilAsync(rollout => rollout.Current?.Phase == phase);

    private async Task AssertWaitsAsync(string reason)
    {
        await _cluster.RunUntilAsync(rollout => rollout.Current?.Message == reason);
        Assert.Equal(reason, (await _cluster.RunAsync(2))?.Current?.Message);
        Assert.Empty(_cluster.Actions);
    }

    private async Task AssertRebootsAsync(params string[] machines)
    {
        var ended = await _cluster.RunToEndAsync();
        Assert.True(ended.State == RolloutState.Done, ended.Message);
        Assert.Equal(machines, _cluster.Actions);
        Assert.Empty(_cluster.Cordoned);
    }

    private void SeedReplicaSet(int replicas) =>
        _cluster.Api.Seed(
            new ReplicaSet
            {
                Metadata = new() { Namespace = "default", Name = "web" },
                Spec = new()
                {
                    Replicas = replicas,
                    Selector = new() { MatchLabels = new() { ["app"] = "web" } },
                    Template = new()
                    {
                        Metadata = new() { Labels = new() { ["app"] = "web" } },
                        Spec = Spec(null),
                    },
                },
            }
        );

    private Pod SeedPod(string name, string? node, string? owner = "ReplicaSet")
    {
        var condition = node is null
            ? new PodCondition
            {
                Type = "PodScheduled",
                Status = "False",
                Reason = "Unschedulable",
            }
            : new PodCondition { Type = "Ready", Status = "True" };
        return _cluster.Api.Seed(
            new Pod
            {
                Metadata = new()
                {
                    Namespace = "default",
                    Name = name,
                    Labels = new() { ["app"] = "web" },
                    OwnerReferences = owner is null
                        ? null
                        :
                        [
                            new()
                            {
                                ApiVersion = "apps/v1",
                                Kind = owner,
                                Name = "web",
                                Uid = "1",
                                Controller = true,
                            },
                        ],
                },
                Spec = Spec(node),
                Status = new() { Phase = node is null ? "Pending" : "Running", Conditions = [condition] },
            }
        );
    }

    private void SeedCopies(params string[] nodes)
    {
        var report = new StorageReport(_cluster.Time.GetUtcNow())
        {
            Monitors = [new("server-1", true), new("server-2", true), new(Worker, true)],
            CopySets = [new(nodes, Wanted: 3, Needed: 2, Active: true)],
        };
        _cluster.Api.Seed(
            new ConfigMap
            {
                Metadata = new() { Namespace = "kube-system", Name = ReplicatedStorage.StatusConfigMap },
                Data = new() { [StorageReport.Key] = report.ToJson() },
            }
        );
    }
}
