using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Tests.Workers;
using Trireme.Kubelet.Variables;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Cgroups;

/// <summary>Plain files stand in for the kernel's, so that the host's pools stay as they are.</summary>
public sealed class HugePagesTests : IDisposable
{
    private readonly TempDirectory _root = new();
    private readonly Pod _pod = Pods.Make("main", "other");

    public HugePagesTests()
    {
        Write("pools/hugepages-2048kB/nr_hugepages", "512\n");
        Write("pools/hugepages-1048576kB/nr_hugepages", "0\n");
        Dictionary<string, Quantity> amounts = new() { ["hugepages-2Mi"] = "4Mi" };
        _pod.Containers()[0].Resources = new() { Limits = amounts, Requests = amounts };
    }

    public void Dispose() => _root.Dispose();

    [Theory]
    [InlineData("cgroup/hugetlb/tasks", "cgroup/hugetlb/pod", "limit_in_bytes")]
    [InlineData("cgroup/cgroup.controllers", "cgroup/pod", "max")]
    public void A_pod_is_limited_to_what_it_requests(string marker, string cgroup, string setting)
    {
        Write(marker, "cpu hugetlb\n");
        Write($"{cgroup}/hugetlb.2MB.rsvd.{setting}", "max");
        var pages = new HugePages(_root["pools"], _root["cgroup"]);

        pages.Limit(_pod, "/pod");

        Assert.Equal("1Gi", pages.Allocatable["hugepages-2Mi"].ToString());
        Assert.Equal(("4194304", "4194304", "0"), (Limit("2MB"), Limit("2MB.rsvd"), Limit("1GB")));
        var limits = _pod.Containers().SelectMany(c => PodQos.ContainerResources(_pod, c, 1).HugepageLimits);
        Assert.Equal(["2MB 4194304", "2MB 0"], limits.Select(limit => $"{limit.PageSize} {limit.Limit}"));

        string Limit(string size) => File.ReadAllText(_root[$"{cgroup}/hugetlb.{size}.{setting}"]);
    }

    [Fact]
    public void Without_the_controller_the_pool_is_neither_allocatable_nor_ordinary_memory()
    {
        Write("meminfo", "MemTotal:        4194304 kB\n");
        var pages = new HugePages(_root["pools"], _root["cgroup"]);

        Assert.Equal(
            (1L << 30, 0L),
            (pages.Capacity["hugepages-2Mi"].LongValue, pages.Allocatable["hugepages-2Mi"].LongValue)
        );
        Assert.Equal(3L << 30, pages.SubtractFrom(new(1000, 4L << 30, 100), _root["meminfo"]).MemoryBytes);
        Assert.Throws<IOException>(() => pages.Limit(_pod, "/pod"));
        pages.Limit(Pods.Make("plain"), "/pod");
    }

    [Fact]
    public void An_empty_mount_point_is_not_a_controller()
    {
        Write("cgroup/cpu/tasks", "");
        var mountPoint = Directory.CreateDirectory(_root["cgroup/hugetlb"]);
        var pages = new HugePages(_root["pools"], _root["cgroup"]);
        var cgroups = new CgroupManager("", NullLogger<CgroupManager>.Instance, mount: _root["cgroup"]);

        cgroups.EnsurePod(_pod);

        Assert.True(Directory.Exists(_root["cgroup/cpu"] + cgroups.PodCgroup(_pod)));
        Assert.Empty(mountPoint.GetFileSystemInfos());
        Assert.Equal(0, pages.Allocatable["hugepages-2Mi"].LongValue);
    }

    [Fact]
    public async Task A_node_rejects_a_page_size_that_it_lacks()
    {
        await using var kubelet = new SyncerRig();
        await kubelet.SyncAsync(_pod);
        Assert.Equal("OutOfhugepages-2Mi", kubelet.Status.Reason);
    }

    [Fact]
    public async Task An_emptyDir_is_a_hugetlbfs_mount_until_its_pod_ends()
    {
        await using var kubelet = new SyncerRig();
        _pod.Status = new() { StartTime = Pods.Noon }; // Already admitted: the rig's node has no pool.
        _pod.Spec!.Volumes =
        [
            new()
            {
                Name = "pages",
                EmptyDir = new() { Medium = "HugePages" },
            },
        ];
        _pod.Containers()[0].VolumeMounts = [new() { Name = "pages", MountPath = "/pages" }];
        var directory = kubelet.Paths.Volume(_pod.Uid(), "empty-dir", "pages");

        await kubelet.SyncAsync(_pod);
        var format = new DriveInfo(directory).DriveFormat;
        await kubelet.TerminateAsync(_pod);
        await kubelet.Syncer.SyncTerminatedPodAsync(_pod, removed: true, TestContext.Current.CancellationToken);

        Assert.Equal("hugetlbfs", format);
        Assert.False(Directory.Exists(directory));
    }

    [Fact]
    public void A_medium_must_match_one_requested_size()
    {
        Assert.Equal(2 << 20, HugePageSize.OfMedium(_pod, "HugePages").Bytes);
        Assert.Throws<IOException>(() => HugePageSize.OfMedium(_pod, "HugePages-1Gi"));
        _pod.Containers()[0].Resources!.Limits!["hugepages-1Gi"] = "1Gi";
        Assert.Equal(1 << 30, HugePageSize.OfMedium(_pod, "HugePages-1Gi").Bytes);
        Assert.Throws<IOException>(() => HugePageSize.OfMedium(_pod, "HugePages"));
    }

    [Theory]
    [InlineData("main", "4194304")]
    [InlineData("other", "0")]
    public void The_downward_API_does_not_default_to_the_pool(string container, string expected)
    {
        Dictionary<string, Quantity> allocatable = new() { ["hugepages-2Mi"] = "1Gi" };
        Assert.Equal(
            expected,
            DownwardApi.Resource(_pod, container, new() { Resource = "limits.hugepages-2Mi" }, allocatable)
        );
    }

    private void Write(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_root[path])!);
        File.WriteAllText(_root[path], text);
    }
}
