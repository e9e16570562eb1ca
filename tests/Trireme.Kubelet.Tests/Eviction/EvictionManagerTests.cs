using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Eviction;
using Trireme.Kubelet.Images;
using Trireme.Kubelet.NodeStatus;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Tests.Workers;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Eviction;

/// <summary>A node with a small disk of its own, more than half of which is taken.</summary>
public sealed class EvictionManagerTests : IAsyncDisposable
{
    private readonly SyncerRig _rig = new();
    private readonly List<(Pod Pod, WaitingReason Reason)> _evicted = [];
    private readonly List<Pod> _pods = [Pods.Make("main")];
    private readonly EvictionManager _manager;

    public EvictionManagerTests()
    {
        Directory.CreateDirectory(_rig.Paths.Root);
        Linux.MountMemory(_rig.Paths.Root, "size=1m");
        File.WriteAllBytes(Ballast, new byte[600 << 10]);
        var containers = new ContainerGarbageCollector(_rig.Cri, _rig.Time, NullLogger<ContainerGarbageCollector>.Instance);
        var images = new ImageGarbageCollector(_rig.Cri, 1, 1, _rig.Time, NullLogger<ImageGarbageCollector>.Instance);
        _manager = new EvictionManager(
            new KubeletOptions { NodeName = "node-1", EvictionThresholds = EvictionThreshold.Parse(["nodefs.available<50%"], [], [], []) },
            new NodeSignals(new Machine(_rig.Paths.Root), _rig.Cri),
            _rig,
            new DiskUsage(_rig.Cri, _rig.Paths, new PersistentVolumes(_rig.Api, new CheckpointStore(_rig.Paths.Checkpoints))),
            () => _pods,
            (pod, grace, reason) => _evicted.Add((pod, reason)),
            _ => true,
            new DiskReclaimer(containers, images, uid => uid == "ended"),
            _rig,
            _rig.Time,
            NullLogger<EvictionManager>.Instance);
    }

    private string Ballast => Path.Combine(_rig.Paths.Root, "ballast");

    public ValueTask DisposeAsync()
    {
        Linux.TryUnmount(_rig.Paths.Root);
        return _rig.DisposeAsync();
    }

    [Fact]
    public async Task Nobody_is_evicted_for_what_ended_pods_have_left()
    {
        foreach (var pod in (string[])["ended", "living"])
        {
            await RunContainerAsync(pod);
            _rig.Cri.Exit(pod, 0);
        }

        var check = _manager.CheckAsync(TestContext.Current.CancellationToken);
        Assert.Null(_rig.Cri.Newest("ended"));
        Assert.NotNull(_rig.Cri.Newest("living"));

        // The runtime gives the room back a moment later.
        File.Delete(Ballast);
        _rig.Time.Advance(TimeSpan.FromSeconds(1));
        await check;

        Assert.Empty(_evicted);
        Assert.NotNull(_manager.DiskPressure);
    }

    [Fact]
    public async Task A_disk_that_stays_short_costs_one_pod_at_a_time_which_is_told_why()
    {
        _pods.Add(Pods.Make("main"));
        _pods.ForEach(p => p.Spec!.TerminationGracePeriodSeconds = long.MaxValue); // anybody may write that, and no clock knows it
        _rig.Cri.Stats =
        [
            new ContainerStats
            {
                Attributes = new ContainerAttributes { Metadata = new ContainerMetadata { Name = "main" }, Labels = { [RuntimeLabels.PodUid] = "uid-1" } },
                WritableLayer = new FilesystemUsage { UsedBytes = new UInt64Value { Value = 300 << 10 } },
            },
        ];

        await CheckAsync();

        var (_, reason) = Assert.Single(_evicted);
        Assert.True(reason.IsDisruption);
        Assert.Equal("Evicted", reason.Reason);
        Assert.Matches(
            "^The node was low on resource: ephemeral-storage. Threshold quantity: 512Ki, available: [0-9]+Ki. "
            + "Container main was using 300Ki, request is 0, has larger consumption of ephemeral-storage. $", reason.Message);
        Assert.Contains("EvictionThresholdMet", _rig.Events);
    }

    [Fact]
    public async Task Who_is_over_his_own_limit_goes_alone_even_when_the_disk_is_short()
    {
        var greedy = Pods.Make("main");
        greedy.Metadata.Uid = "greedy";
        greedy.Spec!.Volumes = [new Volume { Name = "data", EmptyDir = new EmptyDirVolumeSource { SizeLimit = "4Ki" } }];
        _pods.Add(greedy);
        var volume = _rig.Paths.Volume("greedy", "empty-dir", "data");
        Directory.CreateDirectory(volume);
        File.WriteAllBytes(Path.Combine(volume, "file"), new byte[5000]);

        await CheckAsync();

        Assert.Equal((greedy, new WaitingReason("Evicted", "Usage of EmptyDir volume \"data\" exceeds the limit \"4Ki\". ")), Assert.Single(_evicted));
    }

    [Fact]
    public async Task A_node_under_pressure_takes_critical_pods_only()
    {
        Assert.Null(_manager.Refuse(Pods.Make("main")));
        await CheckAsync();
        var critical = Pods.Make("main");
        critical.Spec!.Priority = 2_000_000_000;

        Assert.Equal(new WaitingReason("Evicted", "The node had condition: [DiskPressure]. "), _manager.Refuse(Pods.Make("main")));
        Assert.Null(_manager.Refuse(critical));
    }

    [Fact]
    public void Pods_over_their_request_go_first_then_the_least_important_and_critical_ones_never()
    {
        Pod[] pods =
        [
            Named("within", "100Mi", 0), Named("over-important", "10Mi", 1000), Named("over-a-little", "40Mi", 0), Named("over-a-lot", "10Mi", 0),
            Named("critical", "0", 2_000_000_000),
        ];

        var ranked = EvictionTarget.Rank(pods, _ => 50L << 20, "memory");

        Assert.Equal(["over-a-lot", "over-a-little", "over-important", "within"], ranked.Select(p => p.Name()));

        static Pod Named(string name, string request, int priority)
        {
            var pod = Pods.Make("a");
            pod.Metadata.Name = name;
            pod.Spec!.Priority = priority;
            pod.Spec.Containers![0].Resources = new ResourceRequirements { Requests = new() { ["memory"] = request } };
            return pod;
        }
    }

    private async Task CheckAsync()
    {
        var check = _manager.CheckAsync(TestContext.Current.CancellationToken);
        await Eventually.HoldsAsync(
            () =>
            {
                _rig.Time.Advance(TimeSpan.FromSeconds(1));
                return check.IsCompleted;
            },
            "the wait for room ends");
        await check;
    }

    private async Task RunContainerAsync(string pod)
    {
        var cancelled = TestContext.Current.CancellationToken;
        var sandbox = new PodSandboxConfig { Metadata = new PodSandboxMetadata { Name = pod, Uid = pod }, Linux = new LinuxPodSandboxConfig { SecurityContext = new() } };
        var id = await _rig.Cri.RunPodSandboxAsync(sandbox, "", cancelled);
        var container = new ContainerConfig { Metadata = new ContainerMetadata { Name = pod }, Image = new ImageSpec(), Labels = { [RuntimeLabels.PodUid] = pod } };
        await _rig.Cri.StartContainerAsync(await _rig.Cri.CreateContainerAsync(id, container, sandbox, cancelled), cancelled);
    }
}
