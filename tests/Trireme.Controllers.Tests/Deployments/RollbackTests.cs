using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.Deployments;
using Trireme.Controllers.Outages;
using Trireme.Controllers.ReplicaSets;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Tests.Deployments;

/// <summary>A pod does what its image says.</summary>
public sealed partial class RollbackTests : IAsyncDisposable
{
    private const string Good = "web:1";

    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(250);

    private readonly ControllerHarness _harness = new();
    private readonly WorkloadDiagnosis _diagnosis;

    public RollbackTests() => _diagnosis = new(_harness.Context);

    private Deployment Web => _harness.Api.Peek<Deployment>(Objects.Ns, "web")!;

    private DeploymentCondition? RolledBack => DeploymentConditions.Find(Web.Status, Fallback.RolledBack);

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Theory]
    [InlineData("crashes", "RollingUpdate", "Crashing")]
    [InlineData("crashes", "Recreate", "Crashing")]
    [InlineData("missing", "RollingUpdate", "CannotStart")]
    [InlineData("hangs", "Recreate", "NotReady")]
    [InlineData("pending", "RollingUpdate", "ProgressDeadlineExceeded")]
    public async Task A_bad_release_is_rolled_back_without_a_change_of_the_spec(
        string image,
        string strategy,
        string reason
    )
    {
        await StartAsync(deployment =>
        {
            deployment.Spec!.Strategy = new() { Type = strategy };
            (deployment.Spec.RevisionHistoryLimit, deployment.Spec.ProgressDeadlineSeconds) = (
                0,
                image == "pending" ? 30 : 600
            );
        });

        await ReleaseAsync(image);
        await _harness.UntilAsync(() => RolledBack is not null && Runs(Good), s_step);

        Assert.Equal(
            (reason, 2L, image),
            (RolledBack!.Reason, Web.Metadata.Generation, Web.Spec!.Template!.Spec!.Containers![0].Image)
        );
        Assert.Equal(DeploymentConditions.TimedOut, DeploymentConditions.Find(Web.Status, "Progressing")!.Reason);
        var outages = new OutageTracker(_harness.Time, []);
        await _harness.UntilAsync(
            () =>
                outages
                    .Update(_diagnosis.Stuck(), new HashSet<string>())
                    .Any(outage => outage.Description.Contains("rolled back to revision 1", StringComparison.Ordinal)),
            s_step
        );

        await ReleaseAsync("web:2");
        await _harness.UntilAsync(
            () =>
                Runs("web:2")
                && DeploymentConditions.Find(Web.Status, "Progressing")!.Reason
                    == DeploymentConditions.NewReplicaSetAvailable,
            s_step
        );
        Assert.Null(RolledBack);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_ingress_can_roll_back_a_complete_rollout_for_five_minutes(bool isLate)
    {
        await StartAsync(deployment => deployment.Spec!.RevisionHistoryLimit = 0);
        await ReleaseAsync("web:2");
        await _harness.UntilAsync(() => Runs("web:2"), s_step);
        await _harness.UntilAsync(
            () => !isLate || _harness.Api.PeekAll<ReplicaSet>().Count == 1,
            TimeSpan.FromSeconds(2)
        );

        Complain();

        await (
            isLate
                ? _harness.StaysAsync(() => Runs("web:2"), TimeSpan.FromSeconds(10))
                : _harness.UntilAsync(() => Runs(Good) && RolledBack?.Reason == "RequestsFailing", s_step)
        );
    }

    [Fact]
    public void The_notification_names_the_rollback_and_not_the_pods_that_it_removes()
    {
        var (tracker, web) = (new OutageTracker(_harness.Time, []), new Subject("Deployment", Objects.Ns, "web"));
        var pod = new Symptom(web, new(Cause.Terminating, "a pod terminates"), OutageKind.RolloutStuck)
        {
            Instance = "pod",
        };
        var rollback = new Symptom(web, new(Cause.RolledBack, "it was rolled back"), OutageKind.RolloutStuck)
        {
            Delay = TimeSpan.Zero,
        };
        tracker.Update([pod], new HashSet<string>());
        _harness.Time.Advance(TimeSpan.FromSeconds(5));
        tracker.Update([pod, rollback], new HashSet<string>());

        var outage = Assert.Single(tracker.Update([pod, rollback], new HashSet<string>()));

        Assert.Contains("stuck: it was rolled back", outage.Description, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_fallback_is_scaled_and_an_opt_out_resumes_the_rollout()
    {
        await StartAsync();
        await ReleaseAsync("crashes");
        await _harness.UntilAsync(() => RolledBack is not null && Runs(Good), s_step);

        await _harness.ChangeAsync<Deployment>("web", deployment => deployment.Spec!.Replicas = 5);
        await _harness.UntilAsync(() => Runs(Good), s_step);

        OptIn("false");
        await _harness.UntilAsync(
            () => RolledBack is null && _harness.Api.PeekAll<Pod>().Any(pod => ImageOf(pod) == "crashes"),
            s_step
        );
    }

    [Theory]
    [InlineData("not opted in")]
    [InlineData("startup probe")]
    [InlineData("old pods fail too")]
    public async Task Without_evidence_nothing_is_rolled_back(string doubt)
    {
        await StartAsync(deployment =>
        {
            deployment.Metadata.Annotations =
                doubt == "not opted in" ? new() { [FailoverAnnotations.AutoRollback] = "false" } : null;
            deployment.Spec!.Template!.Spec!.Containers![0].StartupProbe =
                doubt == "startup probe"
                    ? new()
                    {
                        TcpSocket = new() { Port = 80 },
                        FailureThreshold = 30,
                        InitialDelaySeconds = 1,
                    }
                    : null;
        });
        await ReleaseAsync("hangs");
        await _harness.UntilAsync(() =>
            _harness.Api.PeekAll<Pod>().Any(pod => pod.Status?.ContainerStatuses is not null)
        );
        if (doubt == "old pods fail too")
        {
            _harness.Kubelet = null;
            _harness
                .Api.PeekAll<Pod>()
                .Where(pod => pod.IsReady())
                .ToList()
                .ForEach(pod => _harness.SetReady(pod, false));
            await _harness.UntilAsync(() => Web.Status!.AvailableReplicas == 0);
        }

        await _harness.StaysAsync(() => RolledBack is null, TimeSpan.FromMinutes(3), TimeSpan.FromSeconds(1));
    }

    private static string ImageOf(Pod pod) => pod.Spec!.Containers![0].Image!;

    private bool Runs(string image) =>
        _harness.Api.PeekAll<Pod>() is var pods
        && pods.Count == Web.Replicas()
        && pods.All(pod => ImageOf(pod) == image && pod.IsReady());

    private void OptIn(string choice) =>
        _harness.Api.Seed(
            new Namespace
            {
                Metadata = new()
                {
                    Name = Objects.Ns,
                    Annotations = new() { [FailoverAnnotations.AutoRollback] = choice },
                },
            }
        );

    private Task ReleaseAsync(string image) =>
        _harness.ChangeAsync<Deployment>("web", deployment =>
            deployment.Spec!.Template!.Spec!.Containers![0].Image = image
        );

    private async Task StartAsync(Action<Deployment>? change = null)
    {
        var deployment = Objects.Deployment(3);
        change?.Invoke(deployment);
        OptIn("true");
        _harness.Add(context => new DeploymentController(context));
        _harness.Add(context => new ReplicaSetController(context));
        _harness.Kubelet = Run;
        await _harness.StartAsync();
        await _harness.Api.CreateAsync(deployment, _harness.Token);
        await _harness.UntilAsync(() => Web.Status?.AvailableReplicas == 3);
        _harness.Time.Advance(TimeSpan.FromMinutes(6));
    }

    private void Run(Pod pod)
    {
        var (image, now) = (ImageOf(pod), _harness.Time.GetUtcNow());
        if (image.StartsWith("web:", StringComparison.Ordinal) || pod.Metadata.DeletionTimestamp is not null)
        {
            _harness.ReadyKubelet(pod);
        }
        else if (image != "pending" && pod.Status?.StartTime is null)
        {
            var state =
                image == "missing"
                    ? new ContainerState { Waiting = new() { Reason = "ImagePullBackOff" } }
                    : new() { Running = new() { StartedAt = now } };
            pod.Spec!.NodeName = "n1";
            pod.Status = new()
            {
                Phase = "Running",
                StartTime = now,
                Conditions =
                [
                    new()
                    {
                        Type = "Ready",
                        Status = "False",
                        LastTransitionTime = now,
                    },
                ],
                ContainerStatuses =
                [
                    new()
                    {
                        Name = "web",
                        RestartCount = image == "crashes" ? 2 : 0,
                        State = state,
                    },
                ],
            };
            _harness.Api.Seed(pod);
        }
    }
}
