using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Tests.NodeLifecycle;

// The kubelet of n1 keeps reporting, but stops no pod.
public sealed partial class VolumeFailoverTests
{
    private Node FirstNode => _harness.Api.Peek<Node>(null, "n1")!;

    private IEnumerable<string> NodeEvents =>
        _harness.Events.All.Where(found => found.Object == "n1").Select(found => found.Reason);

    [Theory]
    [InlineData(NodeProblems.Disk, "False", 10)]
    [InlineData(NodeProblems.Disk, "True", 10)]
    [InlineData(NodeProblems.Runtime, "False", 20)]
    public async Task A_broken_node_is_evacuated_fenced_and_restored(string type, string ready, int repairSeconds)
    {
        Run("db");
        RunStateless("web");
        await FallIllAsync(type, ready);
        await PassAsync(repairSeconds - 1);
        Assert.Equal(type, NodeProblems.TaintOf(FirstNode)?.Value);
        Assert.Empty(Evicted);

        await PassAsync(1);
        Assert.Equal(["db", "web"], Evicted);
        Assert.Equal(["db"], Detaching);

        _lifecycle = new(_harness.Context, _harness.Context.Shared<NodeDisruption>());
        _harness.Api.Remove<VolumeAttachment>(null, _volumes[0].AttachmentName("n1"));
        await PassAsync(0, repairSeconds);
        Assert.Equal(["web"], Evicted);

        _harness.Api.Seed(FirstNode.Report(null));
        await PassAsync(0, 30);
        Assert.Empty(FirstNode.Spec!.Taints ?? []);
        Assert.Equal(["NodeUnhealthy", "NodeEvacuating", "NodeRestored"], NodeEvents);
    }

    [Fact]
    public async Task With_a_broken_network_pods_get_their_grace_period_before_they_are_fenced()
    {
        Run("db");
        Run("foreign", driver: "disks.example.com");
        RunStateless("host", spec => spec.HostNetwork = true);
        await FallIllAsync(NodeProblems.Network, "True");
        await PassAsync(20, 29);
        Assert.Equal(["db", "foreign"], Evicted);
        Assert.Empty(Detaching);

        await PassAsync(6);
        Assert.Equal(["db"], Detaching);
    }

    [Fact]
    public async Task On_a_node_that_is_only_not_ready_pods_get_their_grace_period_before_they_are_fenced()
    {
        Run("db");
        await FallIllAsync(null, "False");
        await PassAsync(60, 0, 29);
        Assert.Equal(["db"], Evicted);
        Assert.Empty(Detaching);

        await PassAsync(6);
        Assert.Equal(["db"], Detaching);
    }

    [Theory]
    [InlineData("Recreate", ReplicatedStorage.Driver, "ReadWriteMany", false)]
    [InlineData("Recreate", "nfs.example.com", "ReadWriteOnce", false)]
    [InlineData("Recreate", ReplicatedStorage.Driver, "ReadWriteOnce", true)]
    [InlineData("RollingUpdate", ReplicatedStorage.Driver, "ReadWriteMany", true)]
    public async Task A_single_writer_moves_only_if_its_replacement_waits(
        string strategy,
        string driver,
        string mode,
        bool moves
    )
    {
        var deployment = new Deployment
        {
            Metadata = new() { Namespace = Objects.Ns, Name = "app" },
            Spec = new()
            {
                Selector = new() { MatchLabels = Objects.Web },
                Template = Objects.Template(),
                Strategy = new() { Type = strategy },
            },
        };
        var replicaSet = Objects.ReplicaSet(1, "app");
        replicaSet.Metadata.OwnerReferences = [OwnerReferences.ToController(_harness.Api.Seed(deployment))];
        var owner = OwnerReferences.ToController(_harness.Api.Seed(replicaSet));
        Run("app", pod => pod.Metadata.OwnerReferences = [owner], driver);
        var volume = _harness.Api.Peek<PersistentVolume>(null, "app")!;
        volume.Spec!.AccessModes = [mode];
        _harness.Api.Seed(volume);
        _harness.Api.Seed(
            new CSIDriver
            {
                Metadata = new() { Name = "nfs.example.com" },
                Spec = new() { AttachRequired = false },
            }
        );

        await FallIllAsync(NodeProblems.Network, "True");
        await PassAsync(20);

        Assert.Equal(moves, Evicted.Any());
    }

    [Theory]
    [InlineData(NodeProblems.Runtime, "StartsFailing", "starting")]
    [InlineData(NodeProblems.Storage, NodeProblems.LinkBroken, "db")]
    public async Task Pods_that_still_work_stay(string type, string reason, string moved)
    {
        Run("db");
        _harness.SetReady(RunStateless("starting"), ready: false);
        await FallIllAsync(type, "True", reason);
        await PassAsync(20);
        Assert.Equal([moved], Evicted);
    }

    [Fact]
    public async Task Only_pods_that_lack_their_volume_leave_a_node_whose_ceph_clients_fail()
    {
        Run("mounted");
        Run("waiting");
        _harness.SetReady(_harness.Api.Peek<Pod>(Objects.Ns, "waiting")!, ready: false);
        _harness.SetReady(RunStateless("starting"), ready: false);
        await FallIllAsync(NodeProblems.Storage, "True", NodeProblems.ClientsFailing);
        await PassAsync(20);
        Assert.Equal(["waiting"], Evicted);
    }

    [Fact]
    public async Task Pods_that_cannot_move_stay_and_are_told_why_once()
    {
        Run("foreign", driver: "disks.example.com");
        Run("tolerant", hasOwnToleration: true);
        Run("sharing");
        Run("bare", pod => (pod.Metadata.OwnerReferences, pod.Spec!.Volumes) = (null, [ClaimVolume("sharing")]));
        Run("local");
        var local = _harness.Api.Peek<PersistentVolume>(null, "local")!;
        (local.Spec!.Csi, local.Spec.HostPath) = (null, new() { Path = "/data" });
        _harness.Api.Remove<PersistentVolume>(null, "local");
        _harness.Api.Seed(local);
        foreach (var index in Enumerable.Range(1, 2))
        {
            RunStateless($"large-{index}", spec =>
                spec.Containers![0].Resources = new() { Requests = new() { ["cpu"] = "2" } }
            );
        }

        var term = new PodAffinityTerm
        {
            TopologyKey = WellKnownLabels.Hostname,
            LabelSelector = new() { MatchLabels = Objects.Web },
        };
        RunStateless("repelled", spec =>
            spec.Affinity = new()
            {
                PodAntiAffinity = new() { RequiredDuringSchedulingIgnoredDuringExecution = [term] },
            }
        );

        await FallIllAsync(NodeProblems.Disk, "False");
        await PassAsync(10);
        var replacement = Objects.Pod("replacement", node: "n2");
        replacement.Spec!.Containers![0].Resources = new() { Requests = new() { ["cpu"] = "2" } };
        _harness.Api.Seed(replacement);
        await PassAsync(10);

        Assert.Equal(["large-1"], Evicted);
        Assert.Equal(
            [
                "bare: no controller would recreate it on another node",
                "foreign: it may have state that cannot be fenced",
                "large-2: it fits on no healthy node",
                "local: its volume is on this node",
                "repelled: it fits on no healthy node",
                "sharing: a pod that stays uses its volume",
                "tolerant: it has its own toleration",
            ],
            _harness
                .Events.All.Where(found => found.Reason == "NotEvacuated")
                .Select(found => $"{found.Object}:{found.Message.Split(':')[1]}")
        );

        await PassAsync(280);
        Assert.Equal(["large-1", "tolerant"], Evicted);
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(false, false)]
    public async Task A_pause_or_the_setting_withholds_an_evacuation(bool isPaused, bool isEnabled)
    {
        Run("db");
        Run("deleted");
        await _harness.Api.DeleteAsync<Pod>(Objects.Ns, "deleted", null, _harness.Token);
        _isPaused = isPaused;
        await FallIllAsync(NodeProblems.Disk, "False", isEnabled: isEnabled);
        await PassAsync(10, 10);

        Assert.Equal(["deleted"], Evicted);
        Assert.Equal(!isPaused, Detaching.Contains("deleted"));
        Assert.Equal(["NodeUnhealthy", "EvacuationWithheld"], NodeEvents);
    }

    [Fact]
    public async Task A_node_that_recovers_while_its_evacuation_is_planned_keeps_its_pods()
    {
        RunStateless("web");
        await FallIllAsync(NodeProblems.Disk, "False");
        await PassAsync(1);
        _harness.Api.Intercept = _ =>
        {
            _harness.Api.Intercept = null;
            _harness.Api.Seed(FirstNode.Report(null));
            return null;
        };

        await PassAsync(9);

        Assert.True(FirstNode.IsReady());
        Assert.Empty(Evicted);
    }

    [Fact]
    public async Task Of_two_broken_nodes_one_is_evacuated_at_a_time()
    {
        RunStateless("first");
        RunStateless("second", spec => spec.NodeName = "n3");
        _harness.Api.Seed(Objects.Node("n3").Report(NodeProblems.Disk));
        _harness.Api.Seed(Objects.Node("n4"));
        await FallIllAsync(NodeProblems.Disk, "False");
        await PassAsync(10, 110);
        Assert.Single(Evicted);

        await PassAsync(10);
        Assert.Equal(["first", "second"], Evicted);
    }

    [Fact]
    public async Task With_node_taints_off_a_broken_node_loses_its_taint_and_keeps_its_pods()
    {
        RunStateless("web");
        await FallIllAsync(NodeProblems.Disk, "True");
        Assert.NotNull(NodeProblems.TaintOf(FirstNode));

        var holder = _harness.Api.Peek<Namespace>(null, FailoverSwitches.NamespaceName)!;
        holder.Metadata.Annotations![FailoverSwitch.NodeTaints.Annotation] = "false";
        _harness.Api.Seed(holder);
        await _harness.UntilAsync(() => _harness.IsCurrent(_harness.Informers.For<Namespace>().Indexer));
        await PassAsync(10, 10);

        Assert.Null(NodeProblems.TaintOf(FirstNode));
        Assert.Empty(Evicted);
        Assert.Equal(["NodeUnhealthy", "EvacuationWithheld"], NodeEvents);
    }

    [Fact]
    public async Task A_pod_that_may_not_be_interrupted_gives_its_node_five_minutes()
    {
        Run("db", pod => pod.Metadata.Annotations = new() { [EvictionAnnotations.SafeToEvict] = "false" });
        await FallIllAsync(NodeProblems.Network, "True");
        await PassAsync(20, 270);
        Assert.Empty(Evicted);

        await PassAsync(10);
        Assert.Equal(["db"], Evicted);
    }

    [Fact]
    public async Task A_pod_that_a_user_deleted_also_gets_the_time_to_drain_its_connections()
    {
        Run("db");
        await FallIllAsync(NodeProblems.Network, "True");
        await _harness.Api.DeleteAsync<Pod>(Objects.Ns, "db", null, _harness.Token);
        await PassAsync(20, 24);
        Assert.Empty(Detaching);

        await PassAsync(1);
        Assert.Equal(["db"], Detaching);
    }

    private Pod RunStateless(string name, Action<PodSpec>? change = null)
    {
        var pod = Objects.Pod(name, "10.0.0.8");
        pod.Metadata.OwnerReferences = [OwnerReferences.ToController(_harness.Api.Seed(Objects.ReplicaSet(1, name)))];
        change?.Invoke(pod.Spec!);
        return _harness.Api.Seed(pod);
    }

    private async Task FallIllAsync(string? type, string ready, string reason = "Failing", bool isEnabled = true)
    {
        var holder = _harness.Api.Peek<Namespace>(null, FailoverSwitches.NamespaceName)!;
        holder.Metadata.Annotations = new() { [FailoverSwitch.FastFailover.Annotation] = isEnabled ? "true" : "false" };
        _harness.Api.Seed(holder);
        var (ill, healthy) = (Objects.Node("n1").Report(type, reason, ready), Objects.Node("n2"));
        ill.Status!.VolumesInUse = [.. _volumes.Select(volume => volume.UniqueName)];
        healthy.Metadata.Labels = new() { [WellKnownLabels.Hostname] = "n2" };
        healthy.Status!.Allocatable = new() { ["cpu"] = "3" };
        _harness.Api.Seed(ill);
        _harness.Api.Seed(healthy);
        await _harness.StartAsync();
        await PassAsync(0);
    }

    private async Task PassAsync(params int[] intervals)
    {
        foreach (var seconds in intervals)
        {
            _harness.Time.Advance(TimeSpan.FromSeconds(seconds));
            await ReconcileAsync(_lifecycle, [NodeLifecycleController.Problems]);
            await StepAsync();
        }
    }
}
