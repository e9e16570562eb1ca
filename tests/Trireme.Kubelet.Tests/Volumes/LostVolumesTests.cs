using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Kubelet.Tests.Workers;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed class LostVolumesTests : IAsyncDisposable
{
    private readonly CsiRig _rig = new(ReplicatedStorage.Driver);

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_pod_stops_before_its_lost_volume_is_mounted_again_even_without_a_quorum()
    {
        var pod = await AttachAsync();
        await using var kubelet = new SyncerRig(_rig.Volumes);
        await kubelet.SyncAsync(pod);
        var woken = new ConcurrentQueue<string>();
        _rig.Csi.Volumes.Wake = woken.Enqueue;
        _rig.Api.Unconfirmed = true;

        await _rig.Driver.LosePowerAsync();
        await Eventually.HoldsAsync(() => woken.Contains(pod.Uid()), "the pod is woken");
        await Assert.ThrowsAsync<VolumeException>(() => _rig.MountAsync(pod));
        await kubelet.SyncAsync(pod);

        Assert.Contains("VolumeFailed", kubelet.Events);
        Assert.Equal(Kubelet.Cri.V1.ContainerState.ContainerExited, kubelet.Cri.Newest("main")!.State);
        Assert.Empty(_rig.Driver.Mounts);

        await kubelet.SyncAsync(pod);

        Assert.Equal(Kubelet.Cri.V1.ContainerState.ContainerRunning, kubelet.Cri.Newest("main")!.State);
        Assert.NotEmpty(_rig.Driver.Mounts);
    }

    [Fact]
    public async Task After_a_power_cut_the_volume_waits_for_a_quorum()
    {
        var pod = await AttachAsync();
        await _rig.LosePowerAsync();
        await _rig.StartAsync();
        _rig.Report("disk");
        _rig.Api.Unconfirmed = true;
        await using var kubelet = new SyncerRig(_rig.Volumes);

        await kubelet.SyncAsync(pod);

        Assert.Contains("FailedMount", kubelet.Events);
        Assert.Null(kubelet.Cri.Newest("main"));
        Assert.Empty(_rig.Driver.Mounts);
    }

    private async Task<Pod> AttachAsync()
    {
        _rig.Claim("disk");
        _rig.Declare(driver => driver.AttachRequired = true);
        _rig.Api.Seed(
            new VolumeAttachment
            {
                Metadata = new() { Name = new CsiVolumeId(_rig.Driver.Name, "disk").AttachmentName(CsiRig.NodeName) },
                Spec = new()
                {
                    Attacher = _rig.Driver.Name,
                    NodeName = CsiRig.NodeName,
                    Source = new() { PersistentVolumeName = "pv-disk" },
                },
                Status = new() { Attached = true },
            }
        );
        await _rig.StartAsync();
        _rig.Csi.Attachments.Changed = () => _rig.Report("disk");
        var pod = _rig.Pod("a");
        await _rig.MountAsync(pod);
        return pod;
    }
}
