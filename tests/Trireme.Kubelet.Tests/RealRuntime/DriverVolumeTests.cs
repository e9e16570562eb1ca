using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.TestKit;
using Trireme.TestKit.Csi;

namespace Trireme.Kubelet.Tests.RealRuntime;

public sealed class DriverVolumeTests : OnContainerd
{
    [Fact]
    public async Task A_container_gets_a_file_system_and_a_device_of_a_driver_and_the_node_says_while_they_are_in_use()
    {
        var token = TestContext.Current.CancellationToken;
        await using var driver = new TestDriver(Rig.Root);
        await driver.StartAsync();
        CsiVolumeId[] ids = [new(driver.Name, "files"), new(driver.Name, "raw")];
        foreach (var id in ids)
        {
            Rig.Api.AddClaim(id.Handle, new PersistentVolumeSpec { Csi = new() { Driver = id.Driver, VolumeHandle = id.Handle }, VolumeMode = id.Handle == "raw" ? "Block" : null });
            Rig.Api.Seed(new VolumeAttachment
            {
                Metadata = new() { Name = id.AttachmentName(KubeletRig.Node) },
                Spec = new() { Attacher = id.Driver, NodeName = KubeletRig.Node, Source = new() { PersistentVolumeName = "pv-" + id.Handle } },
                Status = new() { Attached = true },
            });
        }

        await Eventually.HoldsAsync(() => Rig.Api.Peek<CSINode>(null, KubeletRig.Node) is not null, "the driver is announced");
        var attached = $$$"""{"status":{"volumesAttached":[{{{string.Join(',', ids.Select(id => $$"""{"name":"{{id.UniqueName}}","devicePath":""}"""))}}}]}}""";
        await Rig.Api.PatchAsync<Node>(null, KubeletRig.Node, Patch.Merge(System.Text.Encoding.UTF8.GetBytes(attached)), "status", token);
        Rig.Run("writer", spec =>
        {
            spec.TerminationGracePeriodSeconds = 1;
            spec.Volumes =
            [
                .. ids.Select(id => new Volume { Name = id.Handle, PersistentVolumeClaim = new() { ClaimName = id.Handle } }),
                new Volume { Name = "plugins", HostPath = new() { Path = "/var/lib/kubelet/plugins_registry", Type = "Directory" } },
            ];
            spec.Containers = [Container("main", "trap exit TERM; echo raw | dd of=/dev/disk conv=fsync; ls /plugins > /data/new; mv /data/new /data/seen; sleep 1000 & wait")];
            spec.Containers[0].VolumeMounts = [new VolumeMount { Name = "files", MountPath = "/data", SubPath = "part" }, new VolumeMount { Name = "plugins", MountPath = "/plugins" }];
            spec.Containers[0].VolumeDevices = [new VolumeDevice { Name = "raw", DevicePath = "/dev/disk" }];
        });

        var seen = Path.Combine(driver.DataOf("files"), "part/seen");
        await Rig.UntilAsync("writer", _ => File.Exists(seen), "the container has written");
        Assert.Equal(ids.Select(id => id.UniqueName), InUse());
        await Rig.DeleteAsync("writer");
        await Rig.UntilGoneAsync("writer");
        Assert.Empty(driver.Mounts);
        await Eventually.HoldsAsync(() => InUse() is null, "nothing is in use");

        Assert.Equal($"{driver.Name}-reg.sock\n", await File.ReadAllTextAsync(seen, token));
        Assert.StartsWith("raw\n", await File.ReadAllTextAsync(driver.DiskOf("raw"), token), StringComparison.Ordinal);

        List<string>? InUse() => Rig.Api.Peek<Node>(null, KubeletRig.Node)!.Status!.VolumesInUse;
    }
}
