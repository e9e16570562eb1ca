using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Component.Reachability;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Fencing;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Fencing;

/// <summary>A real process in the kernel's cgroups, and a real API. The test is the network.</summary>
public sealed class IsolatedPodsTests : IEventRecorder, IAsyncDisposable
{
    private static readonly IPAddress[] s_monitors = [new(1), new(2), new(3)];

    private readonly string _root = $"trireme-test-{Guid.NewGuid():n}";
    private readonly FakeTimeProvider _time = new(Pods.Noon);
    private readonly TempDirectory _directory = new();
    private readonly List<string> _events = [];
    private readonly TestApi _api = new();
    private readonly ObjectMeta _settings = new();
    private readonly Process _process = Process.Start("sleep", ["1000"]);
    private readonly CgroupManager _cgroups;
    private readonly Cgroup _cgroup;
    private readonly Pod _pod;
    private IsolatedPods _isolated;
    private Task _probePause = Task.CompletedTask;
    private TimeSpan _silence;
    private int _unreachable = 2;
    private bool _hasLostVolume;
    private bool _isBroken;
    private SideStanding _standing;

    public IsolatedPodsTests()
    {
        var pod = Pods.Make("bot");
        pod.Metadata.OwnerReferences =
        [
            new()
            {
                ApiVersion = "apps/v1",
                Kind = "StatefulSet",
                Name = "bot",
                Uid = "owner",
                Controller = true,
            },
        ];
        pod.Spec!.Volumes =
        [
            new()
            {
                Name = "data",
                PersistentVolumeClaim = new() { ClaimName = "data" },
            },
        ];
        _pod = _api.Seed(pod);
        SetNode("True");
        _cgroups = new(_root, NullLogger<CgroupManager>.Instance);
        _cgroups.EnsureRoots(new(1000, 1 << 30, 1000), 0, 0);
        _cgroups.EnsurePod(_pod);
        _cgroup = _cgroups.Find(_pod.Uid())!;
        foreach (var place in new[] { _cgroup.DirectoryOf("pids"), _cgroup.DirectoryOf("freezer") })
        {
            File.WriteAllText(
                Path.Combine(Directory.CreateDirectory(place).FullName, "cgroup.procs"),
                $"{_process.Id}"
            );
        }

        _isolated = StartKubelet();
    }

    private bool IsHeld => _isolated.Check(_pod) is not null;

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _events.Add(reason);

    public async ValueTask DisposeAsync()
    {
        _cgroup.TrySetFrozen(false);
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
        var roots = Directory
            .GetDirectories("/sys/fs/cgroup")
            .Prepend("/sys/fs/cgroup")
            .Select(mount => Path.Combine(mount, _root));
        foreach (var root in roots.Where(Directory.Exists))
        {
            var below = Directory.GetDirectories(root, "*", SearchOption.AllDirectories);
            below.OrderByDescending(path => path.Length).Append(root).ToList().ForEach(Directory.Delete);
        }

        _directory.Dispose();
        await _api.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_pod_that_was_not_moved_continues(bool restartsKubelet)
    {
        await CutOffAsync();
        _isolated = restartsKubelet ? StartKubelet() : _isolated;
        SetNode("Unknown");
        await ReconnectAsync();
        Assert.True(_cgroup.IsFrozen() && IsHeld && !_probePause.IsCompleted);

        SetNode("True");
        await ReconnectAsync();

        Assert.False(_cgroup.IsFrozen() || IsHeld || _process.HasExited);
        Assert.True(_probePause.IsCompleted);
        Assert.Equal("ResumedAfterIsolation", Assert.Single(_events));
    }

    [Fact]
    public async Task A_pod_that_was_moved_is_killed_and_does_not_start_again()
    {
        await CutOffAsync();
        _api.Remove<Pod>("default", "web");

        await ReconnectAsync();

        await AwaitKilledAsync();
        Assert.True(IsHeld);
        _pod.Metadata.DeletionTimestamp = Pods.Noon;
        await ReconnectAsync();
        Assert.Equal("StoppedForFailover", Assert.Single(_events));
    }

    [Theory]
    [InlineData("only the API is lost")]
    [InlineData("switched off")]
    [InlineData("another claim")]
    [InlineData("no controller")]
    public async Task A_pod_that_cannot_be_moved_keeps_running(string situation)
    {
        switch (situation)
        {
            case "only the API is lost":
                _unreachable = 1;
                break;
            case "switched off":
                _settings.Annotations = new() { [FailoverSwitch.VolumeFailover.Annotation] = "false" };
                break;
            case "another claim":
                _pod.Spec!.Volumes!.Add(
                    new()
                    {
                        Name = "nas",
                        PersistentVolumeClaim = new() { ClaimName = "nas" },
                    }
                );
                break;
            default:
                _pod.Metadata.OwnerReferences = null;
                break;
        }

        await PassAsync(3600);

        Assert.False(IsHeld || _cgroup.IsFrozen() || _process.HasExited);
    }

    [Fact]
    public async Task A_protected_pod_runs_until_its_toleration_ends()
    {
        _pod.Metadata.Annotations = new() { [EvictionAnnotations.SafeToEvict] = "false" };
        await PassAsync(300);
        await CutOffAsync();
    }

    [Theory]
    [InlineData("has its own toleration of 300 s")]
    [InlineData("tolerates every NoSchedule taint")]
    [InlineData("selects its node")]
    public async Task A_pod_that_the_cluster_leaves_on_its_node_is_not_frozen_early(string reason)
    {
        string[] keys = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];
        var tolerations = _pod.Spec!.Tolerations = [
            .. keys.Select(key => new Toleration
            {
                Key = key,
                Operator = "Exists",
                Effect = "NoExecute",
                TolerationSeconds = 300,
            }),
        ];
        switch (reason)
        {
            case "has its own toleration of 300 s":
                tolerations.Reverse();
                break;
            case "tolerates every NoSchedule taint":
                tolerations.Insert(0, new() { Operator = "Exists", Effect = "NoSchedule" });
                break;
            default:
                _pod.Spec.NodeSelector = new() { ["kubernetes.io/hostname"] = "node-1" };
                break;
        }

        await PassAsync(300);

        await CutOffAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Without_an_API_its_volume_decides(bool wasFenced)
    {
        await CutOffAsync();
        (_unreachable, _hasLostVolume) = (0, wasFenced);
        await PassAsync(30);
        Assert.True(IsHeld);

        await PassAsync(1);

        Assert.False(IsHeld || _cgroup.IsFrozen());
        await Eventually.HoldsAsync(() => _process.HasExited == wasFenced, "only a fenced pod is killed");
    }

    [Fact]
    public async Task A_pod_is_frozen_again_after_a_backup_and_is_never_killed_without_evidence()
    {
        await CutOffAsync();
        _cgroup.SetFrozen(false);
        await PassAsync(300);
        await Eventually.HoldsAsync(_cgroup.IsFrozen, "it is frozen again");

        await PassAsync(86400);

        Assert.True(IsHeld && _cgroup.IsFrozen() && !_process.HasExited);
    }

    [Fact]
    public async Task An_evacuated_pod_is_killed_without_the_runtime()
    {
        _isBroken = true;
        _pod.Metadata.DeletionTimestamp = Pods.Noon;
        await PassAsync(1);
        Assert.NotEqual(0, _cgroup.PidLimit);

        _pod.Status = new() { Conditions = [new() { Type = "DisruptionTarget", Reason = "NodeUnhealthy" }] };
        await PassAsync(1);

        await AwaitKilledAsync();
    }

    private Task AwaitKilledAsync() => Eventually.HoldsAsync(() => _process.HasExited, "the process is killed");

    private void SetNode(string ready) =>
        _api.Seed(
            new Node
            {
                Metadata = new() { Name = "node-1" },
                Status = new() { Conditions = [new() { Type = "Ready", Status = ready }] },
            }
        );

    [Theory]
    [InlineData(SideStanding.Connected, false)]
    [InlineData(SideStanding.Alone, true)]
    [InlineData(SideStanding.Excluded, true)]
    public async Task Of_two_sides_only_the_one_without_the_witness_freezes_its_pods(SideStanding standing, bool isHeld)
    {
        var file = new SideFile(Path.Combine(_directory.Path, "side"), TimeProvider.System);
        file.Write(standing);
        (_unreachable, _standing) = (1, file.Current);

        await PassAsync(7);

        Assert.Equal(isHeld, IsHeld);
    }

    private async Task CutOffAsync()
    {
        await PassAsync(6);
        Assert.False(IsHeld);
        await PassAsync(1);
        Assert.True(IsHeld);
        await Eventually.HoldsAsync(_cgroup.IsFrozen, "the process is frozen");
    }

    private Task ReconnectAsync()
    {
        (_silence, _unreachable) = (TimeSpan.Zero, 0);
        return PassAsync(1);
    }

    private Task PassAsync(int seconds)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        _silence += TimeSpan.FromSeconds(seconds);
        return _isolated.StepAsync(TestContext.Current.CancellationToken);
    }

    private IsolatedPods StartKubelet()
    {
        var view = new IsolationView
        {
            VolumeUsers = () => [new(_pod.Uid(), 1)],
            FindPod = _ => _pod,
            HasListedPods = () => true,
            FindNamespace = _ => _settings,
            HasLostVolume = _ => _hasLostVolume,
            Silence = () => _silence,
            UnreachableHosts = () => s_monitors.Take(_unreachable),
            CephMonitors = () => s_monitors,
            Standing = () => _standing,
            CannotStopPods = () => _isBroken,
        };
        var isolated = new IsolatedPods(
            "node-1",
            view,
            _cgroups,
            new CheckpointStore(_directory.Path),
            _api,
            this,
            _time,
            NullLogger.Instance
        )
        {
            PauseProbes = (_, until) => _probePause = until,
            Wake = _ => { },
        };
        isolated.Recover();
        return isolated;
    }
}
