using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Volumes;
using Trireme.Kubelet.Volumes.Local;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed class LocalVolumeMountsTests : IEventRecorder, IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly TestApi _api = new();
    private readonly ConcurrentQueue<string> _events = new();
    private readonly KubeletPaths _paths;
    private readonly LocalVolumeMounts _mounts;

    public LocalVolumeMountsTests()
    {
        _paths = new(_directory["kubelet"], _directory["logs"]);
        _mounts = new(_paths, this);
        foreach (var node in (string[])["node-1", "node-2"])
        {
            _api.Seed(
                new Node
                {
                    Metadata = new()
                    {
                        Name = node,
                        Labels = new() { ["kubernetes.io/hostname"] = node },
                    },
                }
            );
        }
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private PersistentVolumeClaim Claim => _api.Peek<PersistentVolumeClaim>("default", "data")!;

    public async ValueTask DisposeAsync()
    {
        await _mounts.TearDownAsync("a");
        await _mounts.TearDownAsync("b");
        await _api.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task A_blank_device_is_formatted_once_and_keeps_its_files_between_pods()
    {
        await using var disk = await LoopDisk.CreateAsync(_directory["disk"]);
        File.CreateSymbolicLink(_directory["by-id"], disk.Device);
        AddClaim(_directory["by-id"], null, "commit=17");

        var paths = await Task.WhenAll(SetUpAsync("a"), SetUpAsync("b"));
        await File.WriteAllTextAsync(paths[0] + "/file", "kept", Token);

        Assert.Contains("commit=17", await LoopDisk.RunAsync("findmnt", paths[0]), StringComparison.Ordinal);
        var restarted = new LocalVolumeMounts(_paths);
        await restarted.TearDownAsync("a");
        Assert.Equal("kept", await File.ReadAllTextAsync(paths[1] + "/file", Token));
        await restarted.TearDownAsync("b");
        Assert.Empty(MountPoints.Below(_paths.Root));
        Assert.Equal("kept", await File.ReadAllTextAsync(await SetUpAsync("a") + "/file", Token));
        Assert.Equal(["VolumeFormatted"], _events);
    }

    [Theory]
    [InlineData("mkswap $0", null, "rw", "swap data")]
    [InlineData(@"printf '\125\252' | dd of=$0 bs=1 seek=510", null, "rw", "partition table")]
    [InlineData("echo rows | dd of=$0 bs=1k seek=9001", null, "rw", "unknown format")]
    [InlineData("mkfs.ext4 $0 && dd if=/dev/zero of=$0 bs=4k count=1", null, "rw", "unknown format")]
    [InlineData("mkfs.ext4 $0", "xfs", "rw", "type ext4")]
    [InlineData("true", "ext44", "rw", "cannot create fsType")]
    [InlineData("true", null, "ro", "read-only")]
    public async Task A_device_that_cannot_be_used_is_not_changed(
        string prepare,
        string? type,
        string option,
        string reason
    )
    {
        await using var disk = await LoopDisk.CreateAsync(_directory["disk"]);
        await LoopDisk.RunAsync("sh", "-c", prepare, disk.Device);
        var before = await LoopDisk.RunAsync("cksum", disk.Device);
        AddClaim(disk.Device, type, option);

        await AssertRefusedAsync(reason);

        Assert.Equal(before, await LoopDisk.RunAsync("cksum", disk.Device));
    }

    [Fact]
    public async Task A_volume_of_another_node_is_refused()
    {
        AddClaim(_directory.Path, null);

        await AssertRefusedAsync("does not select node node-2", "node-2");
    }

    [Fact]
    public async Task An_unsupported_type_is_named()
    {
        _api.AddClaim("data", new() { Fc = new() { Wwids = ["disk"] } });

        await AssertRefusedAsync("volume type \"fc\" is not supported");
    }

    [Fact]
    public async Task Options_that_a_directory_cannot_have_are_reported_once()
    {
        AddClaim(_directory.Path, null, "discard");

        Assert.Equal(_directory.Path, await SetUpAsync("a"));
        await SetUpAsync("a");

        Assert.Equal(["MountOptionsIgnored"], _events);
    }

    [Fact]
    public async Task A_directory_is_shown_where_Velero_looks_for_it_until_the_pod_ends()
    {
        var shown = _directory["kubelet/pods/a/volumes/kubernetes.io~local-volume/pv-data/orders"];
        AddClaim(Directory.CreateDirectory(_directory["volume"]).FullName, null);
        await File.WriteAllTextAsync(_directory["volume/orders"], "1", Token);

        await SetUpAsync("a");
        Assert.True(File.Exists(shown));

        await _mounts.TearDownAsync("a");
        Assert.False(File.Exists(shown));
        Assert.True(File.Exists(_directory["volume/orders"]));
    }

    [Fact]
    public async Task A_mounted_file_system_grows_after_its_volume_and_device()
    {
        await using var disk = await LoopDisk.CreateAsync(_directory["disk"], "1G");
        AddClaim(disk.Device, "xfs");
        var path = await SetUpAsync("a");
        var expansion = new LocalVolumeExpansion(_mounts, _paths, _api, this, TimeProvider.System, NullLogger.Instance);
        var claim = Claim;
        claim.Status!.Capacity = new() { ["storage"] = "1Gi" };
        claim.Spec!.Resources!.Requests!["storage"] = "2Gi";
        _api.Seed(claim);
        await expansion.ExpandAllAsync(Token);
        var volume = _api.Peek<PersistentVolume>(null, "pv-data")!;
        volume.Spec!.Capacity!["storage"] = "2Gi";
        _api.Seed(volume);
        await expansion.ExpandAllAsync(Token);
        Assert.Equal("1Gi", Claim.Status!.Capacity!["storage"].ToString());

        await disk.ResizeAsync("2G");
        await expansion.ExpandAllAsync(Token);
        await expansion.ExpandAllAsync(Token);

        Assert.Equal(
            ["VolumeFormatted", "ExternalExpanding", "VolumeResizeFailed", "FileSystemResizeSuccessful"],
            _events
        );
        Assert.Equal("2Gi", Claim.Status!.Capacity!["storage"].ToString());
        Assert.InRange(Linux.DiskSpace(path).TotalBytes >> 20, 1900, 2048);
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _events.Enqueue(reason);

    private void AddClaim(string path, string? type, params List<string> options) =>
        _api.AddClaim(
            "data",
            new()
            {
                Local = new() { Path = path, FsType = type },
                MountOptions = options,
            }
        );

    private async Task AssertRefusedAsync(string reason, string node = "node-1")
    {
        var error = await Assert.ThrowsAsync<VolumeException>(() => SetUpAsync("a", node));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    private async Task<string> SetUpAsync(string podUid, string node = "node-1")
    {
        var pod = Pods.Make("main");
        pod.Metadata.Uid = podUid;
        var claims = new PersistentVolumes(_api, new CheckpointStore(_paths.Checkpoints)) { NodeName = node };
        var source = await claims.FindPathAsync(pod, "data", isEphemeral: false, Token);
        return await _mounts.SetUpAsync(pod, new() { Name = "data" }, source, Token);
    }
}
