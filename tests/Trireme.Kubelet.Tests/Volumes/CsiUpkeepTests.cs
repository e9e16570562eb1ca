using Grpc.Core;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Kubelet.Volumes.Csi.V1;
using Trireme.TestKit;
using Trireme.TestKit.Csi;

namespace Trireme.Kubelet.Tests.Volumes;

/// <summary>How drivers become known, and what is done for volumes while their pods run.</summary>
public sealed class CsiUpkeepTests : IAsyncDisposable
{
    private const string NodeIds = "csi.volume.kubernetes.io/nodeid";

    private readonly CsiRig _rig = new();

    private TestDriver Driver => _rig.Driver;

    private List<CSINodeDriver>? Announced => _rig.Api.Peek<CSINode>(null, CsiRig.NodeName)?.Spec?.Drivers;

    private PersistentVolumeClaim Claim => _rig.Api.Peek<PersistentVolumeClaim>("default", "disk")!;

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_driver_is_announced_while_it_runs_whatever_is_wrong_with_others()
    {
        await using var misplaced = new TestDriver(_rig.Paths.Root, "misplaced");
        await using var misnamed = new TestDriver(_rig.Paths.Root, "misnamed") { ToldName = "../../etc" };
        misplaced.Info.AccessibleTopology = new Topology { Segments = { ["rack"] = "2" } };
        (Driver.Info.MaxVolumesPerNode, Driver.Info.AccessibleTopology) = (3, new Topology { Segments = { ["test.trireme.dev/shelf"] = "b" } });
        await misplaced.StartAsync();
        await misnamed.StartAsync();
        await _rig.StartAsync();

        await Eventually.HoldsAsync(() => Announced?.Count > 0 && misnamed.Registration is not null && _rig.Events.Any(e => e.Reason == "CSIDriverNotAnnounced"), "all were asked");
        var entry = Assert.Single(Announced!);
        Assert.Equal((Driver.Name, "machine-1", 3, "test.trireme.dev/shelf"), (entry.Name, entry.NodeID, entry.Allocatable!.Count, Assert.Single(entry.TopologyKeys!)));
        Assert.Equal(("b", "1"), (_rig.Node.Metadata.Labels!["test.trireme.dev/shelf"], _rig.Node.Metadata.Labels["rack"]));
        Assert.Equal("""{"test.trireme.dev":"machine-1"}""", _rig.Node.Metadata.Annotations![NodeIds]);
        Assert.Equal((true, false), (Driver.Registration!.PluginRegistered, misnamed.Registration!.PluginRegistered));

        await Driver.StopAsync();
        Driver.Info.NodeId = "machine-2";
        await _rig.StartAsync();
        await Eventually.HoldsAsync(() => Announced is [{ NodeID: "machine-2" }], "the new id is announced");
        await Driver.StopAsync();
        await Eventually.HoldsAsync(() => Announced is null or [], "the driver is withdrawn");
        Assert.Null(_rig.Node.Metadata.Annotations?.GetValueOrDefault(NodeIds));
    }

    [Fact]
    public async Task A_volume_is_published_again_if_the_driver_wants_that_and_its_health_and_usage_are_told()
    {
        _rig.Claim("disk");
        Driver.Abilities.UnionWith([Ability.GetVolumeStats, Ability.VolumeCondition]);
        Driver.Stats.Usage.Add(new VolumeUsage { Unit = UsageUnit.Bytes, Total = 10, Used = 3, Available = 7 });
        await _rig.StartAsync();
        var pod = _rig.Pod("a");
        await _rig.MountAsync(pod);
        await LookAsync();
        Assert.Equal(1, Driver.Calls.Count(c => c == "publish"));
        Assert.Empty(_rig.Events);

        _rig.Declare(d => d.RequiresRepublish = true);
        Driver.Stats.VolumeCondition = new VolumeCondition { Abnormal = true, Message = "a disk has failed" };
        await LookAsync();

        Assert.Equal(["publish", "stats"], Driver.Calls.TakeLast(2));
        Assert.Contains(("VolumeConditionAbnormal", "Volume pv-disk: a disk has failed"), _rig.Events);
        Assert.Equal([10, 3, 7], Assert.Single(_rig.Csi.Upkeep.Usage).Figures);
        await _rig.TearDownAsync(pod);
        Assert.Empty(_rig.Csi.Upkeep.Usage);
    }

    [Theory]
    [InlineData(UsageUnit.Bytes, 89, 11, null)]
    [InlineData(UsageUnit.Bytes, 50, 0, null)]
    [InlineData(UsageUnit.Bytes, 86, 9, "space")]
    [InlineData(UsageUnit.Inodes, 100, 0, "inodes")]
    internal async Task A_nearly_full_claim_gets_one_warning(UsageUnit unit, long used, long available, string? resource)
    {
        _rig.Claim("disk");
        Driver.Abilities.Add(Ability.GetVolumeStats);
        Driver.Stats.Usage.Add(new VolumeUsage { Unit = unit, Total = 100, Used = used, Available = available });
        await _rig.StartAsync();
        await _rig.MountAsync(_rig.Pod("a"));

        await LookAsync();
        await LookAsync();

        Assert.Equal(resource is null ? [] : [("VolumeFilling", $"Claim disk has used at least 90% of its {resource}")], _rig.Events);
    }

    [Fact]
    public async Task A_file_system_follows_its_disk_when_it_is_mounted_and_while_it_is()
    {
        _rig.Claim("disk");
        Driver.Abilities.Add(Ability.ExpandVolume);
        await _rig.StartAsync();

        Enlarge("2Gi");
        await _rig.MountAsync(_rig.Pod("a"));
        Assert.Equal((2L << 30, 2L << 30), (Driver.Last<NodeExpandVolumeRequest>().CapacityRange.RequiredBytes, Claim.Status!.Capacity!["storage"].LongValue));
        Enlarge("3Gi");
        await LookAsync();
        await LookAsync();
        Assert.Equal(3L << 30, Claim.Status!.Capacity!["storage"].LongValue);
        Assert.Empty(Claim.Status.Conditions ?? []);
        Assert.Empty(Claim.Status.AllocatedResourceStatuses ?? []);

        Driver.Before = (_, _) => throw new RpcException(new Grpc.Core.Status(StatusCode.OutOfRange, "too large"));
        Enlarge("4Gi");
        await LookAsync();
        await LookAsync();
        Assert.Equal((3L << 30, "NodeResizeInfeasible"), (Claim.Status!.Capacity!["storage"].LongValue, Claim.Status.AllocatedResourceStatuses!["storage"]));
        Assert.Contains(Claim.Status.Conditions!, c => c.Type == "NodeResizeError" && c.Message!.EndsWith("too large", StringComparison.Ordinal));
        Assert.Equal(["stage", "publish", "expand", "expand", "expand"], Driver.Calls);
    }

    [Theory]
    [InlineData("/var/lib/kubelet/", "/data/kubelet")]
    [InlineData("/var/lib/kubelet/plugins/a/csi.sock", "/data/kubelet/plugins/a/csi.sock")]
    [InlineData("/var/lib/kubelet/pods", "/data/kubelet/pods")]
    [InlineData("/var/lib/kubelet/mine", "/var/lib/kubelet/mine")]
    [InlineData("/var/lib/kubelets/pods", "/var/lib/kubelets/pods")]
    public void The_usual_folders_of_drivers_are_those_of_this_kubelet(string named, string meant) => Assert.Equal(meant, new KubeletPaths("/data/kubelet", "/logs").Meant(named));

    private Task LookAsync() => _rig.Csi.Upkeep.LookAsync(TestContext.Current.CancellationToken);

    /// <summary>As a driver's resizer does.</summary>
    private void Enlarge(string size)
    {
        var (volume, claim) = (_rig.Api.Peek<PersistentVolume>(null, "pv-disk")!, Claim);
        volume.Spec!.Capacity = new() { ["storage"] = size };
        claim.Status!.AllocatedResourceStatuses = new() { ["storage"] = "NodeResizePending" };
        claim.Status.Conditions = [new() { Type = "FileSystemResizePending", Status = "True" }];
        _rig.Api.Seed(volume);
        _rig.Api.Seed(claim);
    }
}
