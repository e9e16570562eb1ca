using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Shutdown;
using Trireme.Kubelet.Tests.Workers;

namespace Trireme.Kubelet.Tests.Shutdown;

public sealed class PodSuspensionTests : IAsyncDisposable
{
    private readonly SyncerRig _rig = new();
    private readonly Pod _pod = Pods.Make("main");
    private readonly List<Pod> _pods = [];
    private readonly List<TimeSpan> _failed = [];
    private readonly PodSuspension _suspension;
    private PodStopOrder? _order;
    private int _interruptions;

    public PodSuspensionTests()
    {
        _pods.Add(_pod);
        _rig.Api.Seed(new Node { Metadata = new() { Name = "node-1" } });
        var options = new KubeletOptions { NodeName = "node-1", FindStopOrder = () => _order };
        _rig.Syncer.Suspension = _suspension = new(options, _rig.Api, _rig.Time, NullLogger.Instance)
        {
            Pods = () => _pods,
            HasListedPods = () => true,
            Interrupt = (_, _) => _interruptions++,
            Wake = _ => { },
            Fail = (_, grace) => _failed.Add(grace),
        };
    }

    private string Report =>
        _rig.Api.Peek<Node>(null, "node-1")!.Metadata.Annotations?.GetValueOrDefault("stopped") ?? "";

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_pod_stops_in_place_and_starts_again_when_the_order_ends()
    {
        await _rig.SyncAsync(_pod);
        await OrderAsync();
        Assert.Equal("", Report);

        await _rig.SyncAsync(_pod);
        await _rig.SyncAsync(_pod);
        await StepAsync();
        Assert.Equal(("order-1", PodPhase.Running, false), (Report, _rig.Status.Phase, _rig.Main.Ready));
        Assert.Single(_rig.Cri.Calls, "StartContainer main");

        _order = null;
        await StepAsync();
        await _rig.SyncAsync(_pod);
        Assert.Equal((true, 1), (_rig.Main.Ready, _interruptions));
    }

    [Fact]
    public async Task A_pod_that_runs_to_completion_is_failed_within_the_orders_time()
    {
        (_pod.Spec!.RestartPolicy, _pod.Spec.TerminationGracePeriodSeconds) = (RestartPolicy.OnFailure, 3600);
        await _rig.SyncAsync(_pod);
        await OrderAsync();

        await _rig.SyncAsync(_pod);
        await StepAsync();

        Assert.Equal([TimeSpan.FromSeconds(96)], _failed);
        Assert.Equal("", Report);
    }

    [Theory]
    [InlineData(RestartPolicy.Never)]
    [InlineData(RestartPolicy.OnFailure)]
    public async Task An_interrupted_pod_has_failed_although_the_kubelet_did_not_see_its_clean_exit(string policy)
    {
        _pod.Spec!.RestartPolicy = policy;
        await _rig.SyncAsync(_pod);
        _rig.Cri.Intercept = call => call.StartsWith("Stop", StringComparison.Ordinal) ? new TimeoutException() : null;
        await Assert.ThrowsAnyAsync<Exception>(() => _rig.TerminateAsync(_pod, failure: NodeShutdown.Termination));
        _rig.Cri.Intercept = null;
        _rig.Cri.Exit("main", 0);
        _rig.Statuses.Forget(_pod.Metadata.Uid!);

        await _rig.SyncAsync(_pod);
        await _rig.TerminateAsync(_pod);

        Assert.Equal((PodPhase.Failed, "Terminated"), (_rig.Status.Phase, _rig.Status.Reason));
        Assert.Contains(_rig.Status.Conditions!, condition => condition.Type == PodConditionType.DisruptionTarget);
    }

    [Theory]
    [InlineData(2_000_001_000, null, false, true)]
    [InlineData(0, "Bidirectional", false, true)]
    [InlineData(2_000_001_000, null, true, false)]
    public async Task Drivers_keep_running_unless_they_have_a_claim(
        int priority,
        string? propagation,
        bool hasClaim,
        bool keepsRunning
    )
    {
        _pod.Spec!.Priority = priority;
        _pod.Spec.Containers![0].VolumeMounts = [new() { Name = "v", MountPropagation = propagation }];
        _pod.Spec.Volumes =
        [
            new() { Name = "v", PersistentVolumeClaim = hasClaim ? new() { ClaimName = "data" } : null },
        ];

        await OrderAsync(haveClientsStopped: true);

        Assert.Equal((keepsRunning, keepsRunning), (_suspension.GraceOf(_pod) is null, Report == "order-1"));
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 34)]
    public async Task A_database_outlives_its_clients_for_at_most_a_third_of_the_time(bool haveStopped, int seconds)
    {
        var database = Pods.Make("db");
        database.Metadata.Uid = "uid-of-database";
        database.Spec!.Volumes =
        [
            new()
            {
                Name = "v",
                PersistentVolumeClaim = new() { ClaimName = "data" },
            },
        ];
        _pods.Add(database);

        await OrderAsync();
        Assert.Equal(("", 1), (Report, _interruptions));
        await _rig.SyncAsync(_pod);
        await StepAsync();
        Assert.Equal(("order-1 clients", null), (Report, _suspension.GraceOf(database)));

        _order = _order! with { HaveClientsStopped = haveStopped };
        _rig.Time.Advance(TimeSpan.FromSeconds(seconds));
        await StepAsync();
        Assert.Equal((2, TimeSpan.FromSeconds(30)), (_interruptions, _suspension.GraceOf(database)));
    }

    [Theory]
    [InlineData(3600, 137, true)]
    [InlineData(3600, 0, false)]
    [InlineData(30, 137, false)]
    public async Task A_pod_that_the_deadline_kills_is_reported(int gracePeriod, int exitCode, bool isReported)
    {
        _pod.Spec!.TerminationGracePeriodSeconds = gracePeriod;
        await _rig.SyncAsync(_pod);
        await OrderAsync();
        _rig.Cri.Intercept = call =>
        {
            if (call.StartsWith("StopContainer", StringComparison.Ordinal))
            {
                _rig.Cri.Exit("main", exitCode);
            }

            return null;
        };

        await _rig.SyncAsync(_pod);
        await StepAsync();

        Assert.Equal(isReported ? $"order-1 {_pod.Metadata.Namespace}/{_pod.Metadata.Name}" : "order-1", Report);
    }

    [Fact]
    public async Task A_job_goes_first_despite_its_volume_and_is_reported_if_the_deadline_kills_it()
    {
        (_pod.Spec!.RestartPolicy, _pod.Spec.TerminationGracePeriodSeconds) = (RestartPolicy.Never, 3600);
        await _rig.SyncAsync(_pod);
        _pod.Spec.Volumes =
        [
            new()
            {
                Name = "v",
                HostPath = new() { Path = "/data" },
            },
        ];
        await OrderAsync();
        Assert.NotNull(_suspension.GraceOf(_pod));

        await _rig.TerminateAsync(_pod, grace: 0, NodeShutdown.Termination);
        _pods.Clear();
        await StepAsync();

        Assert.Equal($"order-1 {_pod.Metadata.Namespace}/{_pod.Metadata.Name}", Report);
    }

    private Task OrderAsync(bool haveClientsStopped = false)
    {
        _order = new("order-1", TimeSpan.FromSeconds(100), "stopped") { HaveClientsStopped = haveClientsStopped };
        return StepAsync();
    }

    private Task StepAsync() => _suspension.StepAsync(TestContext.Current.CancellationToken);
}
