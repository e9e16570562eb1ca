using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Disk;
using Trireme.Kubelet.Volumes;
using Trireme.Kubelet.Volumes.Local;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Volumes;

/// <summary>A mounted volume of the default StorageClass, of 1 GiB, on a disk with 3 GiB to spare.</summary>
public sealed class ProvisionedVolumeSizeTests : IEventRecorder, IAsyncLifetime
{
    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = new();
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _events = [];
    private readonly Pod _pod = Pods.Make("main");
    private readonly KubeletPaths _paths;
    private readonly LocalVolumeMounts _mounts;
    private readonly PersistentVolumes _volumes;

    public ProvisionedVolumeSizeTests()
    {
        _paths = new(_directory["kubelet"], _directory["logs"]);
        _mounts = new(_paths);
        _volumes = new(_api, new CheckpointStore(_paths.Checkpoints));
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private PersistentVolumeClaim Claim => _api.Peek<PersistentVolumeClaim>("default", "data")!;

    private PersistentVolume Volume => _api.Peek<PersistentVolume>(null, "pv-data")!;

    public async ValueTask InitializeAsync()
    {
        var path = Directory.CreateDirectory(Path.Combine(_paths.LocalVolumes, "pv-data")).FullName;
        _api.AddClaim("data", new() { Local = new() { Path = path } });
        var claim = Claim;
        claim.Status!.Capacity = new() { ["storage"] = "1Gi" };
        _api.Seed(claim);
        var source = await _volumes.FindPathAsync(_pod, "data", isEphemeral: false, Token);
        await _mounts.SetUpAsync(_pod, new() { Name = "data" }, source, Token);
    }

    public async ValueTask DisposeAsync()
    {
        await _mounts.TearDownAsync(_pod.Metadata.Uid!);
        _directory.Dispose();
    }

    [Fact]
    public async Task It_grows_as_far_as_the_disk_has_room()
    {
        var budget = new DiskBudget(new() { NodeName = "node-1" }) { SpaceOf = _ => (10L << 30, 4L << 30) };
        var expansion = new LocalVolumeExpansion(_mounts, _paths, _api, this, _time, NullLogger.Instance)
        {
            Directories = new(
                new(_paths.LocalVolumes, budget),
                _volumes,
                _ => Volume.Spec!.Capacity!["storage"],
                _ => 0
            ),
        };
        await expansion.ExpandAllAsync(Token);

        Request("9Gi");
        await expansion.ExpandAllAsync(Token);
        Assert.Equal("1Gi", Claim.Status!.Capacity!["storage"].ToString());

        Request("2Gi");
        await expansion.ExpandAllAsync(Token);
        await expansion.ExpandAllAsync(Token);

        Assert.Equal("2Gi", Claim.Status!.Capacity!["storage"].ToString());
        Assert.Equal(2L << 30, Assert.Single(_volumes.Found()).CapacityBytes);
        Assert.Equal(
            [
                "Failed to expand volume pv-data: the node's disk has room for at most 3072Mi",
                "Expanded volume pv-data to 2Gi",
            ],
            _events
        );
    }

    [Theory]
    [InlineData(950, 0, "Claim data has used at least 90% of its space")]
    [InlineData(2000, 0, "Claim data has used at least 90% of its space")]
    [InlineData(500, 5, "Claim data runs out of space within a week at its current growth")]
    [InlineData(500, 0, null)]
    public void It_is_measured_against_its_claim_even_on_a_full_disk(long used, long hourlyGrowth, string? warning)
    {
        var filling = new LocalVolumeFilling(_volumes, _paths, this, _time);
        for (var hour = 0; hour < 48; hour++, used += hourlyGrowth)
        {
            filling.Check([_pod], _ => [1000, used, 0, 10, 10, 0]);
            _time.Advance(TimeSpan.FromHours(1));
        }

        Assert.Equal(warning, _events.Distinct().SingleOrDefault());
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _events.Add(message);

    // The volume controller's part is included.
    private void Request(Quantity size)
    {
        var (claim, volume) = (Claim, Volume);
        claim.Spec!.Resources!.Requests!["storage"] = volume.Spec!.Capacity!["storage"] = size;
        _api.Seed(claim);
        _api.Seed(volume);
    }
}
