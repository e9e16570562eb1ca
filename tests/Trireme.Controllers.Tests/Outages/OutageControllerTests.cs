using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Controllers.Outages;
using Trireme.Controllers.Runtime;
using Trireme.TestKit;

namespace Trireme.Controllers.Tests.Outages;

/// <summary>From objects in the API to the published report. <see cref="OutageTrackerTests"/> covers timing.</summary>
public sealed class OutageControllerTests : IAsyncDisposable
{
    private readonly ControllerHarness _harness = new();
    private Action? _refreshStorage;

    private static Dictionary<string, Quantity> Size => new() { ["storage"] = "1Gi" };

    private static PodTemplateSpec JobPod =>
        new()
        {
            Spec = new() { RestartPolicy = "Never", Containers = [new() { Name = "run", Image = "run" }] },
        };

    private Outage[]? Outages =>
        OutageReport.Of(_harness.Api.Peek<ConfigMap>(OutageReport.Namespace, OutageReport.Name))?.Outages;

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Fact]
    public async Task A_lost_node_covers_its_effects_and_an_unrelated_outage_stands_alone()
    {
        Seed(Objects.Node("n2", "Unknown"));
        SeedApplication("db", 0, pod => pod.Spec!.NodeName = "n2");
        SeedApplication("api", 0, pod => Wait(pod, "CrashLoopBackOff"));
        SeedRoute("db");
        SeedStorage(down: "n2");

        await ExpectAsync("NodeLost Node n2", "WorkloadUnavailable Deployment default/api");

        Assert.Equal(
            [
                "Node n2 has stopped reporting. Unavailable: Deployment default/db. Affected: Ingress default/db, Replicated storage. Run 'trireme why default/db'.",
                "Deployment default/api has no ready replica: container web of pod api on n1 exits with code 137 (out of memory). Run 'trireme why default/api'.",
            ],
            Outages!.Select(outage => outage.Description)
        );
    }

    [Fact]
    public async Task Each_kind_of_problem_is_named()
    {
        SeedNode("n2", "ReadOnly");
        SeedNode("n3", NodeProblems.Slow);
        SeedNode("n4", NodeProblems.Slow);
        SeedApplication(
            "image",
            1,
            pod => Wait(pod, "ImagePullBackOff"),
            deployment => deployment.Status!.UpdatedReplicas = 1
        );
        SeedApplication("claim", 1, pod => pod.Spec!.Volumes = [
                new()
                {
                    Name = "v",
                    PersistentVolumeClaim = new() { ClaimName = "gone" },
                },
            ]);
        SeedApplication("route", 2, MakeReady);
        SeedRoute("route");
        SeedApplication("replica", 2, MakeReady);
        SeedEvent("Pod", "replica", "ReplicaFailing", "The ingress avoids it");
        SeedStorage(down: "n1", percent: 75);
        Seed(
            new PersistentVolume
            {
                Metadata = new()
                {
                    Name = "v",
                    Annotations = new() { [ReplicatedStorage.BackupProblemAnnotation] = "The backup failed" },
                },
                Spec = new()
                {
                    AccessModes = ["ReadWriteOnce"],
                    Capacity = Size,
                    HostPath = new() { Path = "/data" },
                    ClaimRef = new() { Namespace = Objects.Ns, Name = "data" },
                },
                Status = new() { Phase = "Bound" },
            }
        );

        await ExpectAsync(
            "NodeUnhealthy Node n2",
            "RouteFailing Deployment default/route",
            "VolumeStuck Deployment default/claim",
            "RolloutStuck Deployment default/image",
            "ReplicaFailing Deployment default/replica",
            "StorageDegraded Replicated storage",
            "StorageFilling Storage space",
            "NodeDegraded DiskProblem",
            "VolumeBackupFailed Volume backups"
        );
    }

    [Fact]
    public async Task A_disk_that_will_fill_degrades_its_node()
    {
        Seed(Objects.Node("n2"), node =>
            node.Status!.Conditions!.Add(new() { Type = NodeProblems.DiskFilling, Status = "True" })
        );

        await ExpectAsync("NodeDegraded DiskFilling");
    }

    [Fact]
    public async Task Damaged_data_and_a_failed_disk_have_an_alert_each()
    {
        SeedStorage(down: "n1", percent: 10, StorageReport.DamageProblem);

        await ExpectAsync("StorageDegraded Replicated storage", "StorageDegraded Stored data");
    }

    [Theory]
    [InlineData("ContainerCreating", "FailedMount", "secret login not found", "volumes: secret login not found.")]
    [InlineData("ContainerCreating", "PostStartHookRunning", "The hook hangs", "does not start. The hook hangs.")]
    [InlineData("CrashLoopBackOff", "Unhealthy", "Liveness probe failed: private", ": its liveness probe fails.")]
    [InlineData("CrashLoopBackOff", "Unhealthy", "Readiness probe failed: private", "(out of memory).")]
    public async Task A_warning_of_the_pod_completes_the_cause(
        string state,
        string reason,
        string warning,
        string cause
    )
    {
        SeedApplication("app", 0, pod =>
        {
            Wait(pod, state);
            pod.Status!.Phase = "Pending";
        });
        SeedWarning("app", reason, warning);

        await ExpectAsync("WorkloadUnavailable Deployment default/app");

        Assert.Contains($"{cause} Run", Outages![0].Description, StringComparison.Ordinal);
    }

    [Fact]
    public void A_long_cause_does_not_end_in_half_a_credential()
    {
        var cause = new Cause(Cause.Starting, $"cannot reach postgres://app:{new string('z', 500)}@db");

        Assert.Equal("cannot reach …", cause.Message);
    }

    [Fact]
    public async Task A_filling_claim_is_reported_with_its_application()
    {
        SeedApplication("db", 2, pod =>
        {
            MakeReady(pod);
            pod.Spec!.Volumes =
            [
                new()
                {
                    Name = "v",
                    PersistentVolumeClaim = new() { ClaimName = "data" },
                },
                new()
                {
                    Name = "w",
                    PersistentVolumeClaim = new() { ClaimName = "slandered" },
                },
            ];
        });
        SeedWarning("db", VolumeFilling.Reason, VolumeFilling.Describe("slandered", "space"), host: "another-node");
        SeedWarning("db", VolumeFilling.Reason, VolumeFilling.Describe("data", "space"));
        SeedWarning("db", VolumeFilling.Reason, VolumeFilling.Describe("unused", "space"));

        await ExpectAsync("VolumeFilling PersistentVolumeClaim default/data");

        Assert.Contains("Affected: Deployment default/db. Enlarge", Outages![0].Description, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_failed_volume_affects_only_the_applications_that_use_it()
    {
        Seed(Objects.Node("n1"), node => node.Status!.Conditions!.Add(
                new()
                {
                    Type = NodeProblems.Volume,
                    Status = "True",
                    Reason = "Stale",
                    Message = "Volume pv-1 has a stale mount; Volume /mnt is slow; Volume default/inline/v is slow",
                }
            ));
        Seed(
            new PersistentVolumeClaim
            {
                Metadata = new() { Namespace = Objects.Ns, Name = "data" },
                Spec = new()
                {
                    AccessModes = ["ReadWriteOnce"],
                    Resources = new() { Requests = Size },
                    VolumeName = "pv-1",
                },
                Status = new() { Phase = "Bound" },
            }
        );
        SeedUser(
            "claim",
            new()
            {
                Name = "v",
                PersistentVolumeClaim = new() { ClaimName = "data" },
            }
        );
        SeedUser(
            "host",
            new()
            {
                Name = "v",
                HostPath = new() { Path = "/mnt" },
            }
        );
        SeedUser(
            "inline",
            new()
            {
                Name = "v",
                Nfs = new() { Server = "nas", Path = "/" },
            }
        );
        SeedUser(
            "other",
            new()
            {
                Name = "v",
                HostPath = new() { Path = "/srv" },
            }
        );

        await ExpectAsync("NodeUnhealthy Node n1");

        Assert.Contains(
            "Affected: Deployment default/claim, Deployment default/host, Deployment default/inline. ",
            Outages![0].Description,
            StringComparison.Ordinal
        );

        void SeedUser(string name, Volume volume) => SeedApplication(name, 2, pod =>
            {
                MakeReady(pod);
                pod.Spec!.Volumes = [volume];
            });
    }

    [Fact]
    public async Task An_ended_pod_that_blocks_its_stateful_set_is_named_with_its_finalizer()
    {
        var set = new StatefulSet
        {
            Metadata = new()
            {
                Namespace = Objects.Ns,
                Name = "db",
                Generation = 1,
            },
            Spec = new()
            {
                Replicas = 1,
                Selector = new() { MatchLabels = Objects.Web },
                Template = Objects.Template(),
            },
            Status = new()
            {
                Replicas = 1,
                UpdatedReplicas = 1,
                ObservedGeneration = 1,
            },
        };
        Seed(Objects.Pod("db-0", ready: false), pod =>
        {
            pod.Metadata.OwnerReferences = [OwnerReferences.ToController(Seed(set))];
            (pod.Metadata.DeletionTimestamp, pod.Metadata.Finalizers) = (_harness.Time.GetUtcNow(), ["example.com/x"]);
            pod.Status!.Phase = "Succeeded";
        });

        await ExpectAsync("WorkloadUnavailable StatefulSet default/db");

        Assert.Contains(
            "db-0 is still terminating, held by the finalizer example.com/x",
            Outages![0].Description,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_job_may_wait_for_room_but_not_for_a_scheduler()
    {
        SeedJob("ignored", []);
        SeedJob(
            "queued",
            [
                new()
                {
                    Type = "PodScheduled",
                    Status = "False",
                    Reason = "Unschedulable",
                },
            ]
        );

        await ExpectAsync("PodStuck Pod default/ignored");

        void SeedJob(string name, List<PodCondition> conditions) => Seed(Objects.Pod(name, ready: false), pod =>
            {
                (pod.Spec!.RestartPolicy, pod.Spec.NodeName) = ("Never", null);
                pod.Status = new() { Phase = "Pending", Conditions = conditions };
            });
    }

    [Fact]
    public async Task A_failed_job_is_reported_unless_a_later_run_has_succeeded()
    {
        SeedRun("migrate", null, minutesAgo: 1);
        SeedRun("old", null, minutesAgo: 25 * 60);
        SeedRun("monthly-1", SeedCronJob("monthly"), minutesAgo: 20 * 24 * 60);
        SeedRun("paused-1", SeedCronJob("paused", cronJob => cronJob.Spec!.Suspend = true), minutesAgo: 1);
        var recovered = SeedCronJob("recovered");
        SeedRun("recovered-1", recovered, minutesAgo: 9);
        SeedRun("recovered-2", recovered, minutesAgo: 4, hasFailed: false);
        var tidy = SeedCronJob("tidy", cronJob =>
            cronJob.Status = new() { LastSuccessfulTime = _harness.Time.GetUtcNow() }
        );
        SeedRun("tidy-1", tidy, minutesAgo: 9);

        await ExpectAsync("JobFailed CronJob default/monthly", "JobFailed Job default/migrate");

        Assert.Equal(
            "CronJob default/monthly: its Job monthly-1 has failed: BackoffLimitExceeded. Run 'kubectl -n default describe cronjob monthly'.",
            Outages![0].Description
        );
    }

    [Fact]
    public async Task Failed_jobs_take_no_place_of_an_application_and_raise_no_critical_alert()
    {
        SeedApplication("web", 0, pod => Wait(pod, "CrashLoopBackOff"));
        for (var number = 10; number < 30; number++)
        {
            SeedRun($"run-{number}", null, minutesAgo: 5);
        }

        await ExpectAsync([
            "WorkloadUnavailable Deployment default/web",
            .. Enumerable.Range(10, 10).Select(number => $"JobFailed Job default/run-{number}"),
            "JobFailed Cluster",
        ]);
    }

    [Fact]
    public async Task A_new_leader_continues_the_alert_of_a_job_that_is_gone()
    {
        SeedCronJob("nightly", cronJob => cronJob.Spec!.FailedJobsHistoryLimit = 0);
        var outage = new Outage("TriremeJobFailed", "CronJob default/nightly", "", _harness.Time.GetUtcNow(), []);
        Seed(
            new ConfigMap
            {
                Metadata = new() { Namespace = OutageReport.Namespace, Name = OutageReport.Name },
                Data = new() { [OutageReport.Key] = new OutageReport("former", [outage]).ToJson() },
            }
        );

        await ExpectAsync("JobFailed CronJob default/nightly");
    }

    [Fact]
    public async Task A_failure_outlives_a_job_that_is_removed_automatically()
    {
        var nightly = SeedCronJob("nightly", cronJob => cronJob.Spec!.FailedJobsHistoryLimit = 0);
        SeedRun("nightly-1", nightly, minutesAgo: 1);
        Seed(new Namespace { Metadata = new() { Name = Objects.Ns } });
        SeedRun("seen", null, minutesAgo: 1);
        _harness.Add(context => new OutageController(context));
        await _harness.StartAsync();
        await UntilAsync(2);

        _harness.Api.Remove<Job>(Objects.Ns, "nightly-1");
        _harness.Api.Remove<Job>(Objects.Ns, "seen");
        await UntilAsync(1);
        await _harness.StaysAsync(
            () => Outages is [{ Subject: "CronJob default/nightly" }],
            TimeSpan.FromMinutes(1),
            TimeSpan.FromSeconds(5)
        );

        SeedRun("nightly-2", nightly, minutesAgo: 0, hasFailed: false);
        await UntilAsync(0);
    }

    [Fact]
    public async Task References_are_reported_as_plain_names_of_limited_length()
    {
        var owner = OwnerReferences.ToController(Seed(Objects.ReplicaSet(1)));
        owner.Name = new string('x', 1000);
        Seed(Objects.Pod("stuck", ready: false), pod => pod.Metadata.OwnerReferences = [owner]);
        SeedEvent("a; b\n", "web", "RouteFailing", "Most requests fail");

        await ExpectAsync("RouteFailing a__b_ default/web", $"PodStuck ReplicaSet default/{new string('x', 253)}");
    }

    [Fact]
    public async Task Routine_states_are_not_reported()
    {
        Seed(Objects.Deployment(0));
        Seed(
            new StatefulSet
            {
                Metadata = new()
                {
                    Namespace = Objects.Ns,
                    Name = "partitioned",
                    Generation = 1,
                },
                Spec = new()
                {
                    Replicas = 3,
                    Selector = new() { MatchLabels = Objects.Web },
                    Template = Objects.Template(),
                    UpdateStrategy = new() { RollingUpdate = new() { Partition = 2 } },
                },
                Status = new()
                {
                    Replicas = 3,
                    ReadyReplicas = 3,
                    UpdatedReplicas = 1,
                    ObservedGeneration = 1,
                },
            }
        );
        Seed(Objects.Pod("job", ready: false), pod => pod.Spec!.RestartPolicy = "Never");
        Seed(Objects.Pod("leaving"), pod => pod.Metadata.DeletionTimestamp = _harness.Time.GetUtcNow().AddHours(1));
        Seed(
            new StorageClass
            {
                Metadata = new() { Name = "late" },
                Provisioner = "example.com/test",
                VolumeBindingMode = "WaitForFirstConsumer",
            }
        );
        Seed(
            new PersistentVolumeClaim
            {
                Metadata = new() { Namespace = Objects.Ns, Name = "unused" },
                Spec = new()
                {
                    AccessModes = ["ReadWriteOnce"],
                    Resources = new() { Requests = Size },
                    StorageClassName = "late",
                },
            }
        );
        Seed(
            new Namespace
            {
                Metadata = new()
                {
                    Name = "quiet",
                    Labels = new() { [OutageController.NotifyKey] = "false" },
                },
            }
        );
        Seed(Objects.Deployment(1), deployment => deployment.Metadata.Namespace = "quiet");
        Seed(Objects.Node("n2", "Unknown"), node => node.Spec!.Unschedulable = true);
        SeedStorage(down: "n2");
        SeedApplication("drained", 1, pod => pod.Spec!.NodeName = null);
        SeedApplication(
            "slow",
            1,
            pod => pod.Status!.StartTime = pod.Status.Conditions![0].LastTransitionTime = _harness.Time.GetUtcNow(),
            deployment =>
                deployment.Spec!.Template!.Spec!.Containers![0].StartupProbe = new()
                {
                    Exec = new() { Command = ["true"] },
                    PeriodSeconds = 30,
                    FailureThreshold = 100,
                }
        );
        SeedRoute("recovered");
        _harness.Time.Advance(TimeSpan.FromSeconds(1));
        SeedEvent("Ingress", "recovered", "RouteRecovered", "");

        // This has the longest delay, so any of the above would be reported by then.
        SeedApplication("quota", 1, MakeReady, deployment => deployment.Status!.Replicas = 1);
        await ExpectAsync("RolloutStuck Deployment default/quota");
    }

    [Theory]
    [InlineData("{")]
    [InlineData("""{"observer": "a", "outages": [null]}""")]
    public async Task A_damaged_report_is_replaced_and_then_written_only_on_change(string damaged)
    {
        Seed(
            new ConfigMap
            {
                Metadata = new() { Namespace = OutageReport.Namespace, Name = OutageReport.Name },
                Data = new() { [OutageReport.Key] = damaged },
            }
        );
        await ExpectAsync();
        _harness.StartTerm();
        Seed(Objects.Pod("stuck", ready: false));
        await UntilAsync(1);
        var version = Version();

        await _harness.StaysAsync(() => Outages is [_], TimeSpan.FromSeconds(20), TimeSpan.FromSeconds(5));
        Assert.Equal(version, Version());

        _harness.Api.Remove<Pod>(Objects.Ns, "stuck");
        await UntilAsync(0);

        string? Version() =>
            _harness.Api.Peek<ConfigMap>(OutageReport.Namespace, OutageReport.Name)!.Metadata.ResourceVersion;
    }

    private static void MakeReady(Pod pod) => pod.Status!.Conditions![0].Status = "True";

    private static void Wait(Pod pod, string reason) =>
        pod.Status!.ContainerStatuses = [
            new()
            {
                Name = "web",
                State = new() { Waiting = new() { Reason = reason } },
                LastState = new()
                {
                    Terminated = new() { ExitCode = 137, Reason = "OOMKilled" },
                },
            },
        ];

    private async Task ExpectAsync(params string[] expected)
    {
        var controller = _harness.Add(context => new OutageController(context));
        await _harness.StartAsync();
        await _harness.EndTermAsync();

        // Stepping by hand keeps the clock from running ahead of the controller on a busy machine.
        for (var step = 0; step < 14; step++)
        {
            _refreshStorage?.Invoke();
            _harness.Time.Advance(TimeSpan.FromSeconds(10));
            await Eventually.HoldsAsync(
                async () =>
                    await Record.ExceptionAsync(() => controller.ReconcileAsync(default, _harness.Token)) is null,
                "the report is written"
            );
        }

        Assert.Equal(expected, Outages!.Select(outage => $"{outage.Alert["Trireme".Length..]} {outage.Subject}"));
    }

    private Task UntilAsync(int outages) =>
        _harness.UntilAsync(() => Outages?.Length == outages, TimeSpan.FromSeconds(5));

    private T Seed<T>(T obj, Action<T>? change = null)
        where T : class, IKubernetesObject<T>
    {
        change?.Invoke(obj);
        return _harness.Api.Seed(obj);
    }

    private void SeedNode(string name, string diskProblem) =>
        Seed(Objects.Node(name), node => node.Status!.Conditions!.Add(
                new()
                {
                    Type = NodeProblems.Disk,
                    Status = "True",
                    Reason = diskProblem,
                }
            ));

    private void SeedApplication(string name, int ready, Action<Pod> changePod, Action<Deployment>? change = null)
    {
        var deployment = Objects.Deployment(2, name);
        deployment.Status = new()
        {
            Replicas = 2,
            UpdatedReplicas = 2,
            ReadyReplicas = ready,
            ObservedGeneration = 1,
        };
        var set = Objects.ReplicaSet(2, name);
        set.Metadata.OwnerReferences = [OwnerReferences.ToController(Seed(deployment, change))];
        var pod = Objects.Pod(name, ready: false, labels: new() { ["app"] = name });
        pod.Metadata.OwnerReferences = [OwnerReferences.ToController(Seed(set))];
        Seed(pod, changePod);
    }

    private CronJob SeedCronJob(string name, Action<CronJob>? change = null) =>
        Seed(
            new CronJob
            {
                Metadata = new()
                {
                    Namespace = Objects.Ns,
                    Name = name,
                    CreationTimestamp = _harness.Time.GetUtcNow().AddDays(-100),
                },
                Spec = new()
                {
                    Schedule = "@daily",
                    JobTemplate = new() { Spec = new() { Template = JobPod } },
                },
            },
            change
        );

    private void SeedRun(string name, CronJob? owner, int minutesAgo, bool hasFailed = true)
    {
        var ended = _harness.Time.GetUtcNow().AddMinutes(-minutesAgo);
        var failed = new JobCondition
        {
            Type = "Failed",
            Status = "True",
            Reason = "BackoffLimitExceeded",
            LastTransitionTime = ended,
        };
        Seed(
            new Job
            {
                Metadata = new()
                {
                    Namespace = Objects.Ns,
                    Name = name,
                    OwnerReferences = owner is null ? null : [OwnerReferences.ToController(owner)],
                },
                Spec = new() { TtlSecondsAfterFinished = 100 * 86400, Template = JobPod },
                Status = hasFailed ? new() { Conditions = [failed] } : new() { CompletionTime = ended },
            }
        );
    }

    private void SeedRoute(string name)
    {
        Seed(Objects.Service(name), service => service.Spec!.Selector = new() { ["app"] = name });
        SeedEvent("Ingress", name, "RouteFailing", $"Most requests to Service default/{name} fail");
    }

    private void SeedEvent(string kind, string name, string reason, string message) =>
        Seed(
            new Event
            {
                Metadata = new() { Namespace = Objects.Ns, Name = $"{name}.{reason}" },
                InvolvedObject = new()
                {
                    Kind = kind,
                    Namespace = Objects.Ns,
                    Name = name,
                },
                Source = new() { Component = "trireme-ingress", Host = "n1" },
                Reason = reason,
                Message = message,
                LastTimestamp = _harness.Time.GetUtcNow(),
            }
        );

    private void SeedWarning(string pod, string reason, string message, string? host = null) =>
        Seed(
            new Event
            {
                Metadata = new() { Namespace = Objects.Ns, Name = $"{pod}.{message.Length}" },
                InvolvedObject = new()
                {
                    Kind = "Pod",
                    Namespace = Objects.Ns,
                    Name = pod,
                    Uid = _harness.Api.Peek<Pod>(Objects.Ns, pod)!.Metadata.Uid,
                },
                Source = new() { Host = host ?? _harness.Api.Peek<Pod>(Objects.Ns, pod)!.Spec!.NodeName },
                Type = "Warning",
                Reason = reason,
                Message = message,
                LastTimestamp = _harness.Time.GetUtcNow(),
            }
        );

    private void SeedStorage(string down, int percent = 10, params string[] problems)
    {
        _refreshStorage = () =>
        {
            var report = new StorageReport(_harness.Time.GetUtcNow() + StorageReport.MaxAge)
            {
                Disks = [new(0, down, false, true, 1, 0)],
                CopySets = [new(["a", "b"], 3, 2, true)],
                Usage = new(0, 0, percent, 90),
                Problems = problems,
            };
            Seed(
                new ConfigMap
                {
                    Metadata = new() { Namespace = "kube-system", Name = ReplicatedStorage.StatusConfigMap },
                    Data = new() { [StorageReport.Key] = report.ToJson() },
                }
            );
        };
        _refreshStorage();
    }
}
