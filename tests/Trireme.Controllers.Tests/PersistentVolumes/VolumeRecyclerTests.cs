using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Controllers.PersistentVolumes;

namespace Trireme.Controllers.Tests.PersistentVolumes;

public sealed class VolumeRecyclerTests : IAsyncDisposable
{
    private readonly ControllerHarness _harness = new();

    public VolumeRecyclerTests() => _harness.Api.Seed(new Node { Metadata = new() { Name = "n1" } });

    private PersistentVolume Volume => _harness.Api.Peek<PersistentVolume>(null, "v")!;

    private Pod? Recycler => _harness.Api.PeekAll<Pod>(RecyclerPod.Namespace).SingleOrDefault();

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Theory]
    [InlineData("Succeeded", "Available", null)]
    [InlineData("Failed", "Failed", "gone")]
    public async Task A_volume_is_available_only_after_its_recycler_succeeded(
        string result,
        string phase,
        string? claim
    )
    {
        _harness.Api.Seed(NewVolume("neighbour", "/data2", "Failed"));
        await StartAsync(NewVolume());
        await _harness.UntilAsync(() => Recycler is not null);
        var pod = Recycler!;
        Assert.Equal(
            ("Released", "n1", "/data"),
            (Volume.Status!.Phase, pod.Spec!.NodeName, pod.Spec.Volumes![0].HostPath!.Path)
        );

        pod.Status!.Phase = result;
        _harness.Api.Seed(pod);

        await _harness.UntilAsync(() => Volume.Status!.Phase == phase && Recycler is null);
        Assert.Equal(claim, Volume.Spec!.ClaimRef?.Uid);
    }

    [Fact]
    public async Task A_failed_volume_keeps_its_data_until_an_administrator_sets_the_policy_again()
    {
        await StartAsync(NewVolume(phase: "Failed"));
        await _harness.StaysAsync(() => Volume.Status!.Phase == "Failed" && Recycler is null, TimeSpan.FromSeconds(3));

        Change(spec => spec.PersistentVolumeReclaimPolicy = "Retain");
        await _harness.UntilAsync(() => Volume.Status!.Phase == "Released");
        Change(spec => spec.PersistentVolumeReclaimPolicy = "Recycle");

        await _harness.UntilAsync(() => Recycler is not null);
    }

    [Theory]
    [InlineData("/data", "Pending", "n1", "never bound")]
    [InlineData("//.", "Bound", "n1", "root directory")]
    [InlineData("/data", "Bound", "n2", "exactly one node")]
    [InlineData("/shared", "Bound", "n1", "shares files with volume other")]
    [InlineData("/shared/a/b", "Bound", "n1", "shares files with volume other")]
    public async Task Files_that_may_belong_to_someone_else_are_kept(
        string path,
        string phase,
        string node,
        string reason
    )
    {
        _harness.Api.Seed(new Node { Metadata = new() { Name = node } });
        _harness.Api.Seed(NewVolume("other", "/shared/a", "Failed"));

        await StartAsync(NewVolume("v", path, phase));

        await _harness.UntilAsync(() => Volume.Status!.Phase == "Failed");
        Assert.Contains(reason, Volume.Status!.Message, StringComparison.Ordinal);
        Assert.Null(Recycler);
    }

    [Fact]
    public async Task Recycling_waits_for_a_pod_that_outlived_its_claim()
    {
        _harness.Api.Seed(
            new Pod
            {
                Metadata = new() { Namespace = Objects.Ns, Name = "user" },
                Spec = new()
                {
                    Containers = [new() { Name = "app", Image = "app" }],
                    Volumes =
                    [
                        new()
                        {
                            Name = "data",
                            PersistentVolumeClaim = new() { ClaimName = "old" },
                        },
                    ],
                },
                Status = new() { Phase = "Running", StartTime = _harness.Time.GetUtcNow() },
            }
        );
        var volume = NewVolume();
        volume.Spec!.HostPath = null;
        volume.Spec.Nfs = new() { Server = "nas", Path = "/export" };
        await StartAsync(volume);
        await _harness.UntilEventAsync(e => e.Reason == "VolumeFailedRecycle");
        Assert.Null(Recycler);

        _harness.Api.Remove<Pod>(Objects.Ns, "user");

        await _harness.UntilAsync(() => Recycler?.Spec!.Volumes![0].Nfs?.Path == "/export", TimeSpan.FromSeconds(5));
    }

    [Fact]
    public async Task A_volume_that_is_freed_by_hand_is_not_bound_until_its_recycler_has_stopped()
    {
        await StartAsync(NewVolume());
        await _harness.UntilAsync(() =>
            _harness.Informers.For<Pod>().Indexer.Get(RecyclerPod.Namespace, RecyclerPod.NameFor(Volume)) is not null
        );
        _harness.Api.Seed(
            new PersistentVolumeClaim
            {
                Metadata = new() { Namespace = Objects.Ns, Name = "new" },
                Spec = new()
                {
                    VolumeName = "v",
                    AccessModes = ["ReadWriteOnce"],
                    Resources = new() { Requests = Volume.Spec!.Capacity },
                },
            }
        );

        Change(spec => spec.ClaimRef = null);

        await _harness.UntilAsync(() => Recycler!.Metadata.DeletionTimestamp is not null);
        await _harness.StaysAsync(() => Volume.Spec!.ClaimRef is null, TimeSpan.FromSeconds(3));
        _harness.Api.Remove<Pod>(RecyclerPod.Namespace, Recycler!.Metadata.Name!);
        await _harness.UntilAsync(() => Volume.Status!.Phase == "Bound");
    }

    private static PersistentVolume NewVolume(string name = "v", string path = "/data", string phase = "Bound") =>
        new()
        {
            Metadata = new()
            {
                Name = name,
                Annotations = new() { [VolumeClaims.BoundByController] = "yes" },
            },
            Spec = new()
            {
                Capacity = new() { ["storage"] = "1Gi" },
                AccessModes = ["ReadWriteOnce"],
                PersistentVolumeReclaimPolicy = "Recycle",
                HostPath = new() { Path = path },
                ClaimRef = new()
                {
                    Namespace = Objects.Ns,
                    Name = "old",
                    Uid = "gone",
                },
            },
            Status = new() { Phase = phase },
        };

    private void Change(Action<PersistentVolumeSpec> change)
    {
        var volume = Volume;
        change(volume.Spec!);
        _harness.Api.Seed(volume);
    }

    private async Task StartAsync(PersistentVolume volume)
    {
        _harness.Api.Seed(volume);
        _harness.Add(context => new PersistentVolumeController(context));
        await _harness.StartAsync();
    }
}
