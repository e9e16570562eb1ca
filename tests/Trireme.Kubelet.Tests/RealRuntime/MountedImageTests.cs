using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cri;
using Trireme.TestKit;
using Trireme.TestKit.Containerd;

namespace Trireme.Kubelet.Tests.RealRuntime;

/// <summary>What containerd makes of volumes that are images.</summary>
public sealed class MountedImageTests : OnContainerd
{
    [Fact]
    public async Task An_image_and_a_part_of_it_are_volumes_that_nobody_can_write()
    {
        Rig.Run("reader", spec =>
        {
            spec.Volumes = [new Volume { Name = "data", Image = new ImageVolumeSource { Reference = ContainerdProcess.Image, PullPolicy = PullPolicy.IfNotPresent } }];
            spec.Containers = [Container("main", "cat /whole/etc/group /part/group; (touch /whole/x || touch /part/x) 2> /dev/null || echo sealed; sleep 1000")];
            spec.Containers[0].VolumeMounts = [new VolumeMount { Name = "data", MountPath = "/whole" }, new VolumeMount { Name = "data", MountPath = "/part", SubPath = "etc" }];
        });
        Rig.Run("lost", spec =>
        {
            spec.Volumes = [new Volume { Name = "data", Image = new ImageVolumeSource { Reference = ContainerdProcess.Image, PullPolicy = PullPolicy.IfNotPresent } }];
            spec.Containers = [Container("main", "sleep 1000")];
            spec.Containers[0].VolumeMounts = [new VolumeMount { Name = "data", MountPath = "/part", SubPath = "nowhere" }];
        });

        await Rig.UntilReadyAsync("reader");
        await Eventually.HoldsAsync(
            async () => await Rig.GetAsync("/containerLogs/default/reader/main") is (HttpStatusCode.OK, var text)
                && text.StartsWith("root:x:0:\nroot:x:0:\n", StringComparison.Ordinal) && text.EndsWith("sealed\n", StringComparison.Ordinal),
            "the container has read and could not write");
        await Rig.UntilAsync("lost", p => Status(p).State?.Waiting?.Reason == "CreateContainerConfigError", "what is not in the image is missed");

        await Rig.DeleteAsync("reader");
        await Rig.DeleteAsync("lost");
        await Rig.UntilGoneAsync("reader");
        await Rig.UntilGoneAsync("lost");
        using var cri = new CriClient(Containerd.Socket, TimeProvider.System);
        Assert.Empty(await cri.ListContainersAsync(null, CancellationToken.None));
    }
}
