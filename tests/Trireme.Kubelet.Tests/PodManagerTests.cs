using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Pods;
using Trireme.Kubelet.Status;
using Trireme.Kubelet.Workers;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests;

/// <summary>Which pods shall run here: static ones, with the API objects that show them, and those of the API.</summary>
public sealed class PodManagerTests : IPodSyncer, IPodTraces, IAsyncDisposable
{
    private const string Manifest = "apiVersion: v1\nkind: Pod\nmetadata:\n  name: web\n  uid: static-1\nspec:\n  containers:\n  - name: main\n    image: app:1\n";

    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new(Pods.Noon);
    private readonly TestApi _api = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly InformerFactory _informers;
    private readonly Deaf _bound;
    private readonly PodWorkers _workers;
    private readonly StatusManager _statuses;
    private readonly PodManager _pods;
    private readonly PodCheckpoints _checkpoints;
    private readonly ConcurrentQueue<string> _synced = [];
    private readonly ConcurrentQueue<DateTimeOffset> _searches = [];
    private Task? _running;
    private Task _stopping = Task.CompletedTask;

    public PodManagerTests()
    {
        Directory.CreateDirectory(_directory["manifests"]);
        File.WriteAllText(Path.Combine(_directory["manifests"], "a.yaml"), Manifest);
        File.WriteAllText(Path.Combine(_directory["manifests"], "b.yaml"), Manifest.Replace("web", "copy", StringComparison.Ordinal));
        var checkpoints = _checkpoints = new PodCheckpoints(new CheckpointStore(_directory["checkpoints"]), NullLogger<PodCheckpoints>.Instance);
        _informers = new InformerFactory(_api, NullLoggerFactory.Instance, _time);
        _bound = new Deaf(_informers.Filtered<Pod>(null, new ListOptions { FieldSelector = "spec.nodeName=node-1" }));
        _workers = new PodWorkers(this, _time, TimeSpan.FromSeconds(60), new Random(1), NullLogger<PodWorkers>.Instance);
        _statuses = new StatusManager(_api, checkpoints, _time, NullLogger<StatusManager>.Instance);
        _pods = new PodManager(
            "node-1",
            _api,
            _bound,
            new StaticPods(_directory["manifests"], "node-1", _ => { }, NullLogger<StaticPods>.Instance),
            checkpoints,
            _workers,
            _statuses,
            this,
            _time,
            NullLogger<PodManager>.Instance);
        _statuses.MirrorOf = _pods.MirrorOf;
    }

    private Pod? Mirror => _api.Peek<Pod>("default", "web-node-1");

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await (_running ?? Task.CompletedTask);
        await _workers.DisposeAsync();
        await _api.DisposeAsync();
        _stop.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task Orphans_are_searched_once_a_minute_and_after_a_change_at_the_runtime()
    {
        await UntilAsync(() => _searches.Count >= 2, "two searches", stepSeconds: 2);
        _pods.OnRuntimeChanged("stranger");
        await UntilAsync(() => _searches.Count >= 3, "another search");

        var times = _searches.ToArray();
        Assert.True(times[1] - times[0] >= TimeSpan.FromMinutes(1));
        Assert.True(times[2] - times[1] < TimeSpan.FromMinutes(1));
    }

    [Fact]
    public async Task A_manifest_with_the_uid_of_another_is_left_out()
    {
        await UntilAsync(() => Mirror is not null, "the static pod is shown");

        Assert.Equal("web-node-1", Assert.Single(_pods.Pods).Name());
        Assert.Null(_api.Peek<Pod>("default", "copy-node-1"));
    }

    [Fact]
    public async Task A_manifest_that_changes_and_keeps_its_uid_begins_anew()
    {
        await UntilAsync(() => _pods.Find("static-1")?.Spec!.Containers![0].Image == "app:1", "the pod runs");
        File.WriteAllText(Path.Combine(_directory["manifests"], "a.yaml"), Manifest.Replace("app:1", "app:2", StringComparison.Ordinal));

        await UntilAsync(() => _pods.Find("static-1")?.Spec!.Containers![0].Image == "app:2" && _workers.StateOf("static-1") == PodWorkState.Syncing, "the pod runs anew");
        await UntilAsync(() => Mirror?.Spec!.Containers![0].Image == "app:2", "the API shows it");
    }

    [Fact]
    public async Task A_pod_of_the_API_that_calls_itself_static_is_none()
    {
        var pod = Pods.Make("pretender");
        pod.Metadata.Uid = "pretender";
        pod.Spec!.NodeName = "node-1";
        pod.Metadata.Annotations = new Dictionary<string, string> { [PodExtensions.ConfigSourceAnnotation] = "file" };
        _api.Seed(pod);

        await UntilAsync(() => _pods.Find("pretender") is { } seen && !seen.IsStatic(), "it is an ordinary pod");
        await UntilAsync(() => Mirror is not null, "true static pods are shown all the same");
    }

    [Fact]
    public async Task The_object_that_shows_a_static_pod_gets_its_status_again_when_it_is_lost()
    {
        await UntilAsync(() => Mirror?.Status?.Phase == PodPhase.Running, "the status is shown");
        var lost = Mirror!;
        lost.Status = new PodStatus { Phase = PodPhase.Unknown };
        _api.Seed(lost);
        await UntilAsync(() => Mirror?.Status?.Phase == PodPhase.Running, "the status is shown again");

        var first = Mirror!.Uid();
        _api.Remove<Pod>("default", "web-node-1");

        await UntilAsync(() => Mirror is { } another && another.Uid() != first && another.Status?.Phase == PodPhase.Running, "another object shows the status");
    }

    [Fact]
    public async Task A_pod_that_was_replaced_in_the_API_takes_no_room_while_its_removal_waits()
    {
        _bound.HearsNoRemoval = true;
        Bind("old");
        await UntilAsync(() => _pods.ApiSeen && _pods.Lasting.Any(p => p.Uid() == "old"), "the pod counts");

        _api.Remove<Pod>("default", "web");
        Bind("new");

        await UntilAsync(() => _pods.Find("new") is not null, "its successor has come");
        Assert.Equal(["new", "old", "static-1"], _pods.Pods.Select(p => p.Uid()).Order());
        Assert.Equal(["new", "static-1"], _pods.Lasting.Select(p => p.Uid()).Order());
    }

    [Fact]
    public async Task A_pod_has_ended_once_nothing_of_it_will_run_again()
    {
        Bind("running");
        await UntilAsync(() => _workers.StateOf("running") == PodWorkState.Syncing, "it runs");
        Assert.False(_pods.HasEnded("running"));
        Assert.False(_pods.HasEnded("stranger"));

        var stopped = new TaskCompletionSource();
        _stopping = stopped.Task;
        _workers.Kill(_pods.Find("running")!, null, new WaitingReason("Evicted", ""), removed: false);
        await UntilAsync(() => _workers.StateOf("running") == PodWorkState.Terminating, "it is being stopped");
        Assert.False(_pods.HasEnded("running"));

        stopped.SetResult();
        await UntilAsync(() => _pods.HasEnded("running"), "it has ended");
    }

    [Fact]
    public async Task A_pod_that_was_deleted_while_the_machine_was_off_is_not_started_for_a_moment()
    {
        Keep("elsewhere");
        _api.Seed(Keep("stays"));
        var evicted = Keep("terminating");
        (evicted.Metadata.DeletionTimestamp, evicted.Metadata.DeletionGracePeriodSeconds) = (Pods.Noon, 30);
        _api.Seed(evicted);

        await UntilAsync(() => _synced.Contains("stays") && _pods.HasEnded("terminating") && _checkpoints.Load().All(p => p.Uid() != "elsewhere"), "only the one is left", stepSeconds: 0);

        Assert.DoesNotContain("elsewhere", _synced);
        Assert.DoesNotContain("terminating", _synced);
    }

    [Fact]
    public async Task A_pod_that_ended_while_the_API_was_down_is_reported_as_ended_after_a_restart()
    {
        var pod = Keep("stopped");
        pod.Status = new PodStatus { Phase = PodPhase.Running };
        _api.Seed(pod);
        pod.Status = new PodStatus { Phase = PodPhase.Failed, Reason = "Terminated" };
        _checkpoints.Save(pod);

        await UntilAsync(() => _api.Peek<Pod>("default", "stopped")?.Status is { Phase: PodPhase.Failed, Reason: "Terminated" }, "the API knows");

        Assert.DoesNotContain("stopped", _synced);
    }

    [Fact]
    public async Task Without_an_API_pods_start_from_the_checkpoints_but_for_those_that_must_not_run_twice()
    {
        _api.Seed(Keep("once", new() { [PodManager.StartWithoutApiAnnotation] = "false" }));
        _api.Seed(Keep("anyhow"));
        _api.Unreachable = true;

        await UntilAsync(() => _synced.Contains("anyhow"), "it runs");
        Assert.Null(_pods.Find("once"));

        (_api.Unconfirmed, _api.Unreachable) = (true, false);
        Bind("later");
        await UntilAsync(() => _synced.Contains("later"), "a server without a quorum has listed all three");
        Assert.Null(_pods.Find("once"));

        _api.Unconfirmed = false;
        await UntilAsync(() => _synced.Contains("once"), "the quorum has spoken");
    }

    Task<SyncOutcome> IPodSyncer.SyncPodAsync(Pod pod, CancellationToken cancellationToken)
    {
        _synced.Enqueue(pod.Uid());
        _statuses.Set(pod, new PodStatus { Phase = PodPhase.Running });
        return Task.FromResult(new SyncOutcome(false));
    }

    Task IPodSyncer.SyncTerminatingPodAsync(Pod pod, TimeSpan grace, WaitingReason? failure, CancellationToken cancellationToken) => _stopping.WaitAsync(cancellationToken);

    Task IPodSyncer.SyncTerminatedPodAsync(Pod pod, bool removed, CancellationToken cancellationToken) => Task.CompletedTask;

    Task<IReadOnlyList<Pod>> IPodTraces.ListAsync(CancellationToken cancellationToken)
    {
        _searches.Enqueue(_time.GetUtcNow());
        return Task.FromResult<IReadOnlyList<Pod>>([]);
    }

    // The kubelet starts with the first wait: what a test does before that, it finds.
    private Task UntilAsync(Func<bool> condition, string what, double stepSeconds = 1)
    {
        _running ??= Task.WhenAll(_informers.RunAsync(_stop.Token), _statuses.RunAsync(_stop.Token), _pods.RunAsync(_stop.Token));
        return Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(stepSeconds));
                return condition();
            },
            what);
    }

    private Pod Keep(string uid, Dictionary<string, string>? annotations = null)
    {
        var pod = Pods.Make("main");
        (pod.Metadata.Name, pod.Metadata.Uid, pod.Metadata.Annotations) = (uid, uid, annotations);
        _checkpoints.Save(pod);
        return pod;
    }

    private void Bind(string uid)
    {
        var pod = Pods.Make("main");
        pod.Metadata.Uid = uid;
        _api.Seed(pod);
    }

    /// <summary>An informer whose handler may be late: what is gone it has not heard of yet.</summary>
    private sealed class Deaf(ISharedInformer<Pod> informer) : ISharedInformer<Pod>
    {
        public bool HearsNoRemoval { get; set; }

        public IIndexer<Pod> Indexer => informer.Indexer;

        public bool HasSynced => informer.HasSynced;

        public Task WaitForSyncAsync(CancellationToken cancellationToken) => informer.WaitForSyncAsync(cancellationToken);

        public void RemoveEventHandler(ResourceEventHandler<Pod> handler) => throw new NotSupportedException();

        public void AddEventHandler(ResourceEventHandler<Pod> handler) => informer.AddEventHandler(handler with
        {
            OnDelete = pod =>
            {
                if (!HearsNoRemoval)
                {
                    handler.OnDelete?.Invoke(pod);
                }
            },
        });
    }
}
