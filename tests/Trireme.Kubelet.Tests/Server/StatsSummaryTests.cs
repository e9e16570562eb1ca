using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Component.Checkpoints;
using Trireme.Component.Metrics;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.NodeStatus;
using Trireme.Kubelet.Server;
using Trireme.Kubelet.Volumes;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Cri;

namespace Trireme.Kubelet.Tests.Server;

public sealed class StatsSummaryTests : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_pod_lists_its_claims_as_they_were_last_counted()
    {
        var pod = Pods.Make("a");
        pod.Spec!.Volumes =
        [
            new() { Name = "scratch", EmptyDir = new() },
            new()
            {
                Name = "store",
                PersistentVolumeClaim = new() { ClaimName = "data" },
            },
        ];
        var running = new ContainerStats
        {
            Attributes = new() { Labels = { [RuntimeLabels.PodUid] = pod.Metadata.Uid } },
            Cpu = new(),
        };
        var cri = new FakeCri(_time) { Stats = [running] };
        await using var api = new TestApi();
        var paths = new KubeletPaths(_directory["kubelet"], _directory["logs"]);
        var persistent = new PersistentVolumes(api, new CheckpointStore(paths.Checkpoints));
        var volumes = new VolumeMetrics(new MetricsRegistry(), persistent, paths, _time)
        {
            OfDrivers = () => [(new NamespacedName("default", "data"), new long[] { 100, 30, 60, 9, 4, 5 })],
        };
        var cgroups = new CgroupManager("", NullLogger<CgroupManager>.Instance, mount: _directory.Path);
        var machine = new Machine(_directory.Path);
        var usage = new UsageReader("node", cri, cgroups, machine, _time);
        var summary = new StatsSummary(usage, cri, cgroups, machine, volumes, _ => pod, _time);
        volumes.Count();

        var volume = Assert.Single((await summary.ReadAsync(TestContext.Current.CancellationToken)).Pods[0].Volume!);

        Assert.Equal("store", volume.Name);
        Assert.Equal(new SummaryReference("data", "default"), volume.PvcRef);
        Assert.Equal<long?>(
            [100, 30, 60, 9, 4, 5],
            [
                volume.CapacityBytes,
                volume.UsedBytes,
                volume.AvailableBytes,
                volume.Inodes,
                volume.InodesUsed,
                volume.InodesFree,
            ]
        );
    }

    [Fact]
    public void A_rate_spans_at_least_a_second_and_never_a_new_cgroup()
    {
        var rates = new CpuRates(_time);

        Assert.Null(RateAfter(seconds: 0, used: 5));
        Assert.Equal(500_000_000, RateAfter(seconds: 10, used: 10));
        Assert.Equal(500_000_000, RateAfter(seconds: 0.01, used: 10));
        Assert.Null(RateAfter(seconds: 10, used: 1));

        long? RateAfter(double seconds, int used)
        {
            _time.Advance(TimeSpan.FromSeconds(seconds));
            return rates.Update(new Dictionary<string, TimeSpan> { ["pod"] = TimeSpan.FromSeconds(used) })["pod"];
        }
    }

    [Fact]
    public void The_root_of_cgroup_v2_has_a_usage_without_a_file_for_it()
    {
        File.WriteAllText(_directory["memory.stat"], "anon 30\nfile 12\nanon_thp 7\npgfault 5\npgmajfault 1\n");

        Assert.Equal(new CgroupMemory(null, 42, 30, 5, 1), CgroupMemory.Read(_directory.Path));
    }

    [Fact]
    public void The_interface_of_the_default_route_comes_first_and_links_of_pods_are_left_out()
    {
        Directory.CreateDirectory(_directory["net"]);
        File.WriteAllText(_directory["net/route"], "Iface\nens3\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\n");
        string[] names = ["lo", "veth1", "cni0"];
        File.WriteAllLines(
            _directory["net/dev"],
            [
                "Inter-|",
                " face |",
                .. names.Select(name => $"{name}: 90 0 0 0 0 0 0 0 90 0 0 0"),
                "  ens3:1 2 3 4 5 6 7 8 9 10 11 12",
            ]
        );

        Assert.Equal([new("ens3", 1, 3, 9, 11), new("cni0", 90, 0, 90, 0)], InterfaceTraffic.Of(_directory.Path));
    }
}
