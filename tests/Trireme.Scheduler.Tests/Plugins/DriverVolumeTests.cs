using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using static Trireme.Scheduler.Tests.Objects;

namespace Trireme.Scheduler.Tests.Plugins;

/// <summary>Pods go where their CSI driver can make and attach their volumes.</summary>
public sealed class DriverVolumeTests : IDisposable
{
    private const string Driver = "disks.example.com";

    private readonly Simulation _simulation = new Simulation().Add(Node("a", labels: ("shelf", "a")), Node("b", labels: ("shelf", "b")));

    public DriverVolumeTests() => _simulation.Volumes.Classes["disks"] = new StorageClass { Provisioner = Driver, VolumeBindingMode = "WaitForFirstConsumer" };

    public void Dispose() => _simulation.Dispose();

    [Theory]
    [InlineData("a")]
    [InlineData("b")]
    public void A_volume_is_made_where_its_class_allows(string shelf)
    {
        _simulation.Volumes.Classes["disks"].AllowedTopologies = [new() { MatchLabelExpressions = [new() { Key = "shelf", Values = [shelf, "z"] }] }];
        _simulation.Volumes.Add(Claim("c", storageClass: "disks"));
        _simulation.Add(Pod("p").WithClaim("c")).Run();

        Assert.Equal(shelf, _simulation.Bound["p"]);
    }

    [Fact]
    public void A_volume_is_made_where_its_driver_has_room()
    {
        _simulation.Volumes.Drivers[Driver] = new CSIDriver { Spec = new() { StorageCapacity = true } };
        _simulation.Volumes.Room.Add(new() { StorageClassName = "disks", Capacity = "100Gi", MaximumVolumeSize = "1Gi", NodeTopology = new() { MatchLabels = new() { ["shelf"] = "a" } } });
        _simulation.Volumes.Room.Add(new() { StorageClassName = "disks", Capacity = "100Gi" });
        _simulation.Volumes.Add(Claim("c", "2Gi", "disks"));
        _simulation.Add(Pod("p").WithClaim("c")).Run();
        Assert.Contains("2 node(s) did not have enough free storage", _simulation.WhyPending("p"), StringComparison.Ordinal);

        _simulation.Volumes.Room.Add(new() { StorageClassName = "disks", Capacity = "2Gi", NodeTopology = new() { MatchLabels = new() { ["shelf"] = "b" } } });
        Later();

        Assert.Equal("b", _simulation.Bound["p"]);
    }

    [Fact]
    public void A_node_takes_no_more_volumes_than_its_driver_allows_and_one_counts_until_it_is_detached()
    {
        foreach (var name in (string[])["a", "b"])
        {
            _simulation.Volumes.NodeDrivers[name] = new CSINode { Spec = new() { Drivers = [new() { Name = Driver, Allocatable = new() { Count = 1 } }] } };
            AddBound("on-" + name);
        }

        _simulation.Volumes.Attached.Add(new() { Spec = new() { NodeName = "b", Source = new() { PersistentVolumeName = "on-b" } } });
        _simulation.Volumes.Add(Claim("c", storageClass: "disks"));
        _simulation.Add(Pod("there", node: "a").WithClaim("on-a"), Pod("shares").WithClaim("on-a"), Pod("p").WithClaim("c")).Run();
        Assert.Equal("a", _simulation.Bound["shares"]);
        Assert.Contains("2 node(s) exceed max volume count", _simulation.WhyPending("p"), StringComparison.Ordinal);

        _simulation.Volumes.Attached.Clear();
        Later();

        Assert.Equal("b", _simulation.Bound["p"]);
    }

    [Fact]
    public void A_claim_for_one_pod_lets_a_second_wait_unless_that_is_more_important()
    {
        AddBound("c");
        _simulation.Volumes.Claim("default", "c")!.Spec!.AccessModes = ["ReadWriteOncePod"];
        _simulation.Add(Pod("first", node: "a").WithClaim("c"), Pod("second").WithClaim("c")).Run();
        Assert.Contains("ReadWriteOncePod access mode already in-use by another pod", _simulation.WhyPending("second"), StringComparison.Ordinal);

        _simulation.Add(Pod("urgent", priority: 100).WithClaim("c")).Run();
        Later();

        Assert.Equal(["urgent"], _simulation.Bound.Keys);
    }

    [Fact]
    public void A_replicated_volume_needs_a_node_that_has_registered_the_driver()
    {
        AddBound("c", ReplicatedStorage.Driver);
        _simulation.Add(Pod("p").WithClaim("c")).Run();
        Assert.Contains("2 node(s) cannot mount replicated", _simulation.WhyPending("p"), StringComparison.Ordinal);

        var drivers = new CSINode { Spec = new() { Drivers = [new() { Name = ReplicatedStorage.Driver }] } };
        _simulation.Volumes.NodeDrivers["b"] = drivers;
        Later();

        Assert.Equal("b", _simulation.Bound["p"]);
    }

    private void AddBound(string name, string driver = Driver)
    {
        var volume = Volume(name, storageClass: "disks");
        volume.Spec!.Csi = new() { Driver = driver, VolumeHandle = name };
        _simulation.Volumes.Add(volume);
        _simulation.Volumes.Add(Claim(name, storageClass: "disks"));
        _simulation.Volumes.Bind(name, name);
    }

    private void Later()
    {
        _simulation.Time.Advance(TimeSpan.FromMinutes(6));
        _simulation.Run();
    }
}
