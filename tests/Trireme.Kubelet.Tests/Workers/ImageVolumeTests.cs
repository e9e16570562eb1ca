using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Images;

namespace Trireme.Kubelet.Tests.Workers;

/// <summary>Volumes that are images.</summary>
public sealed class ImageVolumeTests : IAsyncDisposable
{
    private readonly SyncerRig _rig = new();

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task An_image_is_mounted_read_only_by_whom_it_concerns()
    {
        await _rig.SyncAsync(Make("main", "other"));

        var mount = Assert.Single(_rig.Cri.Configs("main")[0].Mounts, m => m.Image is not null);
        Assert.Equal(("/data", "sha256:example.org/data:1", true, ""), (mount.ContainerPath, mount.Image.Image, mount.Readonly, mount.HostPath));
        Assert.DoesNotContain(_rig.Cri.Configs("other")[0].Mounts, m => m.Image is not null);
    }

    [Fact]
    public async Task A_container_waits_for_its_volume_as_for_its_own_image()
    {
        _rig.Cri.Registry = ["example.org/app:1"];
        var pod = Make("main", "other");

        await _rig.SyncAsync(pod);
        Assert.Equal("ErrImagePull", _rig.Main.State!.Waiting!.Reason);
        Assert.NotNull(_rig.Status.ContainerStatuses![1].State!.Running);
        await _rig.SyncAsync(pod);
        Assert.Equal("ImagePullBackOff", _rig.Main.State!.Waiting!.Reason);

        _rig.Cri.Registry = null;
        _rig.Time.Advance(TimeSpan.FromMinutes(1));
        await _rig.SyncAsync(pod);
        Assert.NotNull(_rig.Main.State!.Running);
    }

    [Fact]
    public async Task An_image_stays_while_a_container_has_it_mounted()
    {
        await _rig.SyncAsync(Make("main"));
        _rig.Cri.AddImage("example.org/unused:1");
        _rig.Cri.MarkImagesPulled();
        _rig.Cri.ImagePlace = Path.GetTempPath();
        var collector = new ImageGarbageCollector(_rig.Cri, 0, 0, _rig.Time, NullLogger<ImageGarbageCollector>.Instance);

        await collector.CollectAsync(0, TestContext.Current.CancellationToken);
        _rig.Time.Advance(TimeSpan.FromMinutes(3));
        await collector.CollectAsync(0, TestContext.Current.CancellationToken);

        var left = await _rig.Cri.ListImagesAsync(TestContext.Current.CancellationToken);
        Assert.Equal(["example.org/app:1", "example.org/data:1"], left.SelectMany(i => i.RepoTags).Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task An_evicted_pod_keeps_its_imported_image_although_a_later_tag_is_there()
    {
        var (pod, token) = (Pods.Make("main"), TestContext.Current.CancellationToken);
        var collector = new ImageGarbageCollector(_rig.Cri, 0, 0, _rig.Time, NullLogger<ImageGarbageCollector>.Instance);
        await _rig.SyncAsync(pod);
        await CollectAsync();
        _rig.Cri.AddImage("example.org/app:2");
        await CollectAsync();

        await _rig.Cri.RemoveContainerAsync((await _rig.Cri.ListContainersAsync(null, token))[0].Id, token);
        await CollectAsync();

        Assert.Contains("example.org/app:1", (await _rig.Cri.ListImagesAsync(token)).SelectMany(i => i.RepoTags));

        Task CollectAsync()
        {
            _rig.Time.Advance(TimeSpan.FromMinutes(3));
            return collector.RemoveUnusedAsync(() => Task.FromResult(false), token);
        }
    }

    private static Pod Make(params string[] containers)
    {
        var pod = Pods.Make(containers);
        pod.Spec!.Volumes = [new Volume { Name = "data", Image = new ImageVolumeSource { Reference = "example.org/data:1", PullPolicy = PullPolicy.IfNotPresent } }];
        pod.Spec.Containers![0].VolumeMounts = [new VolumeMount { Name = "data", MountPath = "/data" }];
        return pod;
    }
}
