using System.Buffers;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Component.Metrics;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Eviction;
using Trireme.Kubelet.Os;
using Trireme.Kubelet.Server;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.Eviction;

public sealed class DiskUsageTests : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly FakeCri _cri = new(new FakeTimeProvider());
    private readonly KubeletPaths _paths;

    private readonly TestApi _api = new();
    private readonly PersistentVolumes _volumes;

    public DiskUsageTests()
    {
        _paths = new KubeletPaths(_directory["kubelet"], _directory["logs"]);
        _volumes = new PersistentVolumes(_api, new CheckpointStore(_paths.Checkpoints));
    }

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task Of_a_persistent_volume_on_the_nodes_disk_counts_what_is_beyond_its_size()
    {
        var local = Path.Combine(_paths.LocalVolumes, "pvc-1");
        _api.AddClaim("data", new PersistentVolumeSpec { Local = new LocalVolumeSource { Path = local } });
        await _volumes.FindPathAsync(Pods.Make("a"), "data", false, TestContext.Current.CancellationToken);
        Directory.CreateDirectory(local);
        using (var file = File.Create(Path.Combine(local, "file")))
        {
            file.SetLength((1L << 30) - 4096);
            Assert.Equal(0, await OfPodAsync());
            file.SetLength((1L << 30) + 8192);
        }

        Assert.Equal(8192, await OfPodAsync());
    }

    [Fact]
    public async Task Metrics_say_how_full_a_claim_is_for_as_long_as_a_pod_uses_it()
    {
        var local = Path.Combine(_paths.LocalVolumes, "pvc-1");
        _api.AddClaim("data", new PersistentVolumeSpec { Local = new LocalVolumeSource { Path = local } });
        await _volumes.FindPathAsync(Pods.Make("a"), "data", false, TestContext.Current.CancellationToken);
        var registry = new MetricsRegistry();
        var metrics = new VolumeMetrics(registry, _volumes, _paths, TimeProvider.System);
        Assert.DoesNotContain("\"data\"", Scrape(), StringComparison.Ordinal);

        Write(Path.Combine(local, "file"), 8192);
        Assert.Contains("kubelet_volume_stats_used_bytes{namespace=\"default\",persistentvolumeclaim=\"data\"} 8192\n", Scrape(), StringComparison.Ordinal);

        _volumes.Release("uid-1");
        Assert.DoesNotContain("\"data\"", Scrape(), StringComparison.Ordinal);

        string Scrape()
        {
            var text = new ArrayBufferWriter<byte>();
            metrics.Count();
            registry.WriteTo(text);
            return Encoding.UTF8.GetString(text.WrittenSpan);
        }
    }

    [Fact]
    public async Task What_containers_wrote_into_themselves_counts()
    {
        _cri.Stats = [Stats("uid-1", 5000), Stats("uid-1", 7000), Stats("uid-2", 1_000_000)];

        Assert.Equal(12_000, await OfPodAsync());
    }

    [Fact]
    public async Task Volumes_and_logs_count_by_what_they_take_on_the_disk()
    {
        var volume = _paths.Volume("uid-1", "empty-dir", "data");
        Write(Path.Combine(volume, "small"), 1);
        Write(Path.Combine(volume, "large"), 10_000);
        Write(Path.Combine(_paths.PodLog(Pods.Make("a")), "main", "0.log"), 4096);

        // Four directories, and one, three and one block of files.
        Assert.Equal(9 * 4096, await OfPodAsync());
    }

    [Fact]
    public async Task What_counts_is_told_apart_by_container_and_volume()
    {
        var pod = Pods.Make("a", "b");
        pod.Spec!.Volumes = [new Volume { Name = "data", EmptyDir = new EmptyDirVolumeSource() }, new Volume { Name = "fast", EmptyDir = new EmptyDirVolumeSource { Medium = "Memory" } }];
        Write(Path.Combine(_paths.Volume("uid-1", "empty-dir", "data"), "file"), 4096);
        Write(Path.Combine(_paths.PodLog(pod), "b", "0.log"), 8192);
        var stats = Stats("uid-1", 5000);
        stats.Attributes.Metadata = new ContainerMetadata { Name = "a" };
        stats.WritableLayer.InodesUsed = new UInt64Value { Value = 7 };
        _cri.Stats = [stats];

        var used = await MeasureAsync(pod);

        Assert.Equal([new ContainerDisk("a", new(5000, 7), default), new ContainerDisk("b", default, new(8192, 1))], used.Containers);
        Assert.Equal(new DiskAmount(4096, 1), Assert.Single(used.EmptyDirs).Value);
        Assert.Equal(new DiskAmount(5000, 7), used.Layers);
    }

    [Fact]
    public async Task Nothing_of_others_counts()
    {
        Write(Path.Combine(_paths.Volume("uid-2", "empty-dir", "data"), "large"), 1_000_000);
        Write(Path.Combine(_paths.SubPaths("uid-1"), "large"), 1_000_000);
        File.CreateSymbolicLink(Path.Combine(_paths.Pod("uid-1"), "link"), _paths.Pod("uid-2"));

        // The link itself, and the directory in which parts of volumes are shown.
        Assert.Equal(2 * 4096, await OfPodAsync());
    }

    [Fact]
    public async Task Who_nests_directories_deeper_than_paths_reach_takes_most()
    {
        var volume = _paths.Volume("uid-1", "empty-dir", "data");
        Directory.CreateDirectory(volume);
        const string nest = "name=$(printf 'd%.0s' $(seq 250)); for i in $(seq 20); do mkdir $name && cd -P $name || exit 1; done";
        using var shell = System.Diagnostics.Process.Start(new System.Diagnostics.ProcessStartInfo("/bin/bash", ["-c", nest]) { WorkingDirectory = volume })!;
        await shell.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.Equal(0, shell.ExitCode);

        Assert.True(await OfPodAsync() > 1L << 50);
        Assert.True(Removal.TryRemove(volume));
    }

    [Fact]
    public async Task Memory_is_no_disk()
    {
        var volume = _paths.Volume("uid-1", "empty-dir", "data");
        Directory.CreateDirectory(volume);
        var before = await OfPodAsync();
        Linux.MountMemory(volume, "mode=777");
        try
        {
            Write(Path.Combine(volume, "large"), 1_000_000);

            Assert.Equal(before, await OfPodAsync());
        }
        finally
        {
            Linux.TryUnmount(volume);
        }
    }

    [Fact]
    public async Task A_runtime_that_does_not_answer_makes_nobody_innocent()
    {
        _cri.IsDown = true;

        await Assert.ThrowsAsync<CriException>(OfPodAsync);
    }

    private static void Write(string path, int length)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllBytes(path, new byte[length]);
    }

    private static ContainerStats Stats(string uid, ulong written) => new()
    {
        Attributes = new ContainerAttributes { Labels = { [RuntimeLabels.PodUid] = uid } },
        WritableLayer = new FilesystemUsage { UsedBytes = new UInt64Value { Value = written } },
    };

    private async Task<long> OfPodAsync() => await MeasureAsync(Pods.Make("a")) is var used ? (used.Ephemeral + used.BeyondClaims).Bytes : 0;

    private async Task<PodDisk> MeasureAsync(Pod pod) => (await new DiskUsage(_cri, _paths, _volumes).MeasureAsync(TestContext.Current.CancellationToken))(pod);
}
