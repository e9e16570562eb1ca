using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.PersistentVolumes;
using Trireme.Controllers.PodGc;
using Trireme.Controllers.Runtime;
using Trireme.TestKit;

namespace Trireme.Controllers.Tests.NodeLifecycle;

/// <summary>Fast failover starts off. The test steps the controllers, and plays the attacher.</summary>
public sealed partial class VolumeFailoverTests : IAsyncDisposable
{
    private readonly ControllerHarness _harness;
    private readonly TaintEvictionController _eviction;
    private readonly AttachDetachController _attachments;
    private readonly PodGcController _collector;
    private readonly List<CsiVolumeId> _volumes = [];
    private NodeLifecycleController _lifecycle;
    private bool _isPaused;

    public VolumeFailoverTests()
    {
        _harness = new ControllerHarness(new ControllerManagerOptions { IsAutomationPaused = () => _isPaused });
        var context = _harness.Context;
        _lifecycle = new(context, context.Shared<NodeDisruption>());
        _eviction = new(context, context.Shared<NodeDisruption>());
        _attachments = new(context);
        _collector = new(context);
    }

    private IEnumerable<string> Evicted =>
        _harness.Api.PeekAll<Pod>().Where(pod => !pod.IsActive()).Select(pod => pod.Metadata.Name!).Order();

    private IEnumerable<string> Detaching =>
        _harness
            .Api.PeekAll<VolumeAttachment>()
            .Where(attachment => attachment.Metadata.DeletionTimestamp is not null)
            .Select(attachment => attachment.Spec!.Source!.PersistentVolumeName!)
            .Order();

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_pod_is_removed_only_after_its_volume_is_detached(bool hasStarted)
    {
        Run("db", pod => pod.Status = hasStarted ? pod.Status : new() { Phase = PodPhase.Pending });

        await SilenceAsync();
        Assert.Equal(["db"], Evicted);
        Assert.Equal(["db"], Detaching);

        _harness.Api.Remove<VolumeAttachment>(null, _volumes[0].AttachmentName("n1"));
        await StepAsync();
        Assert.Empty(_harness.Api.PeekAll<Pod>());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Marking_a_node_as_unknown_does_not_restart_its_grace_period(bool hasPostedStatus)
    {
        Run("db");
        await SilenceAsync(hasPostedStatus: hasPostedStatus);

        // Fencing usually outlasts the interval between two checks of the nodes.
        await _lifecycle.MonitorAsync(_harness.Token);
        _harness.Api.Remove<VolumeAttachment>(null, _volumes[0].AttachmentName("n1"));
        await StepAsync();

        Assert.Empty(_harness.Api.PeekAll<Pod>());
    }

    [Fact]
    public async Task Pods_with_other_state_or_their_own_rules_stay()
    {
        Run("moves");
        Run("foreign", driver: "disks.example.com");
        Run("mixed", pod => pod.Spec!.Volumes!.Add(ClaimVolume("foreign")));
        Run("nas", pod => pod.Spec!.Volumes!.Add(
                new()
                {
                    Name = "nfs",
                    Nfs = new() { Server = "nas", Path = "/" },
                }
            ));
        Run("job", pod => pod.Spec!.RestartPolicy = "Never");
        Run("beside-job", pod => pod.Spec!.Volumes!.Add(ClaimVolume("job")));
        Run("protected", pod => pod.Metadata.Annotations = new() { [EvictionAnnotations.SafeToEvict] = "false" });
        Run("tolerant", hasOwnToleration: true);
        Run("bare", pod => pod.Metadata.OwnerReferences = null);
        Run("pinned", pod => pod.Spec!.NodeSelector = new() { ["gpu"] = "yes" });
        Run("fenced", pod => pod.Metadata.Annotations = new() { [FailoverAnnotations.Failover] = "fence" });

        await SilenceAsync();
        Assert.Equal(["moves"], Evicted);
        Assert.Equal(["moves"], Detaching);

        // As after a force deletion or self-fencing. The other driver cannot fence, so its volume stays.
        foreach (var name in new[] { "fenced", "foreign", "mixed" })
        {
            _harness.Api.Remove<Pod>(Objects.Ns, name);
        }

        await StepAsync();
        Assert.Equal(["fenced", "mixed", "moves"], Detaching);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Nothing_is_fenced_during_a_pause_or_a_control_plane_outage(bool isPaused, bool isOutage)
    {
        Run("db");
        Run("deleted");
        _harness.Api.Remove<Pod>(Objects.Ns, "deleted");
        _isPaused = isPaused;

        await SilenceAsync(isOutage);

        Assert.Equal("Unknown", _harness.Api.Peek<Node>(null, "n1")!.Readiness());
        Assert.Empty(Evicted);
        Assert.Empty(Detaching);
    }

    [Fact]
    public async Task Only_pods_that_may_overlap_leave_a_silent_node_that_its_peers_still_reach()
    {
        var replicaSet = OwnerReferences.ToController(_harness.Api.Seed(Objects.ReplicaSet(1)));
        Run("db");
        Run("web", pod => pod.Metadata.OwnerReferences = [replicaSet]);

        await SilenceAsync(isCutOff: false);

        Assert.Equal(["web"], Evicted);

        // The supervisor now stops the pods in the kubelet's place.
        var node = FirstNode;
        node.Status!.Conditions!.Add(
            new()
            {
                Type = NodeProblems.Component,
                Status = "True",
                Reason = "CrashLoop",
            }
        );
        _harness.Api.Seed(node);
        await StepAsync();
        Assert.Equal(["db", "web"], Evicted);
    }

    [Fact]
    public async Task With_the_setting_off_no_pod_is_evicted_early_or_removed()
    {
        var holder = _harness.Api.Peek<Namespace>(null, FailoverSwitches.NamespaceName)!;
        holder.Metadata.Annotations = new() { [FailoverSwitch.VolumeFailover.Annotation] = "false" };
        _harness.Api.Seed(holder);
        Run("db");
        await SilenceAsync();
        Assert.Empty(Evicted);

        await _harness.Api.DeleteAsync<Pod>(Objects.Ns, "db", null, _harness.Token);
        _harness.Api.Remove<VolumeAttachment>(null, _volumes[0].AttachmentName("n1"));
        await StepAsync();
        Assert.Equal(["db"], Evicted);
    }

    private static Volume ClaimVolume(string name) =>
        new()
        {
            Name = name,
            PersistentVolumeClaim = new() { ClaimName = name },
        };

    private void Run(
        string name,
        Action<Pod>? change = null,
        string driver = ReplicatedStorage.Driver,
        bool hasOwnToleration = false
    )
    {
        Attach(name, new CsiVolumeId(driver, $"rbd/{name}"));
        var pod = Objects.Pod(name, "10.0.0.9");
        pod.Spec!.Volumes = [ClaimVolume(name)];
        pod.Spec.Tolerations =
        [
            new()
            {
                Key = WellKnownTaints.Unreachable,
                Operator = "Exists",
                Effect = "NoExecute",
                TolerationSeconds = 300,
            },
        ];
        var template = Objects.Template();
        template.Spec!.Tolerations = hasOwnToleration ? pod.Spec.Tolerations : null;
        var owner = new StatefulSet
        {
            Metadata = new() { Namespace = Objects.Ns, Name = name },
            Spec = new()
            {
                Selector = new() { MatchLabels = Objects.Web },
                Template = template,
            },
        };
        pod.Metadata.OwnerReferences = [OwnerReferences.ToController(_harness.Api.Seed(owner))];
        change?.Invoke(pod);
        _harness.Api.Seed(pod);
    }

    private void Attach(string name, CsiVolumeId id)
    {
        _volumes.Add(id);
        var claim = _harness.Api.Seed(
            new PersistentVolumeClaim
            {
                Metadata = new() { Name = name, Namespace = Objects.Ns },
                Spec = new()
                {
                    VolumeName = name,
                    AccessModes = ["ReadWriteOnce"],
                    Resources = new() { Requests = new() { ["storage"] = "1Gi" } },
                },
            }
        );
        _harness.Api.Seed(
            new PersistentVolume
            {
                Metadata = new() { Name = name },
                Spec = new()
                {
                    AccessModes = ["ReadWriteOnce"],
                    Capacity = new() { ["storage"] = "1Gi" },
                    ClaimRef = VolumeClaims.ReferenceTo(claim),
                    Csi = new() { Driver = id.Driver, VolumeHandle = id.Handle },
                },
            }
        );
        _harness.Api.Seed(
            new VolumeAttachment
            {
                Metadata = new() { Name = id.AttachmentName("n1"), Finalizers = ["example.com/attacher"] },
                Spec = new()
                {
                    Attacher = id.Driver,
                    NodeName = "n1",
                    Source = new() { PersistentVolumeName = name },
                },
                Status = new() { Attached = true },
            }
        );
    }

    private async Task SilenceAsync(bool everyNode = false, bool hasPostedStatus = true, bool isCutOff = true)
    {
        var node = Objects.Node("n1");
        node.Status!.VolumesInUse = [.. _volumes.Select(volume => volume.UniqueName)];
        node.Status.Conditions![0].LastHeartbeatTime = _harness.Time.GetUtcNow().AddSeconds(1);
        node.Status.Conditions = hasPostedStatus ? node.Status.Conditions : null;
        _harness.Api.Seed(node);
        var peer = Objects.Node("n2");
        peer.Metadata.Labels = new() { [WellKnownLabels.ControlPlane] = "" };
        peer.Metadata.Annotations = new() { [FailoverAnnotations.UnreachablePeers] = isCutOff ? "n1" : "" };
        _harness.Api.Seed(peer);
        await _harness.StartAsync();
        await _lifecycle.MonitorAsync(_harness.Token);
        _harness.Time.Advance(TimeSpan.FromSeconds(21));
        if (!everyNode)
        {
            _harness.Api.Seed(
                new Lease
                {
                    Metadata = new() { Namespace = "kube-node-lease", Name = "n2" },
                    Spec = new() { RenewTime = _harness.Time.GetUtcNow() },
                }
            );
        }

        await CachesAsync();
        await _lifecycle.MonitorAsync(_harness.Token);
        await StepAsync();
    }

    private async Task StepAsync()
    {
        var pods = _harness.Api.PeekAll<Pod>().Select(NamespacedName.Of).ToList();
        await ReconcileAsync(_lifecycle, [new NamespacedName("", "n1")]);
        await ReconcileAsync(_eviction, pods);
        await ReconcileAsync(_attachments, _volumes.Select(volume => new NamespacedName("", volume.UniqueName)));
        await ReconcileAsync(_collector, pods);
    }

    private async Task ReconcileAsync(Controller controller, IEnumerable<NamespacedName> keys)
    {
        foreach (var key in keys)
        {
            await CachesAsync();
            await controller.ReconcileAsync(key, _harness.Token);
        }
    }

    private Task CachesAsync() =>
        Eventually.HoldsAsync(
            () =>
                IsCurrent<Node>()
                && IsCurrent<Pod>()
                && IsCurrent<VolumeAttachment>()
                && _harness.IsCurrent(_lifecycle.Leases),
            "the caches are current"
        );

    private bool IsCurrent<T>()
        where T : class, IKubernetesObject<T> => _harness.IsCurrent(_harness.Informers.For<T>().Indexer);
}
