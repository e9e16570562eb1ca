using Trireme.Kubelet.Cgroups;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests;

public sealed class KernelCountersTests
{
    [Theory]
    [InlineData("io.stat", "999:0 rbytes=1 wbytes=2 dbytes=9\n999:1\n")]
    [InlineData("blkio.throttle.io_service_bytes", "999:0 Read 1\n999:0 Write 2\n999:0 Total 3\nTotal 3\n\n")]
    public void Both_versions_of_cgroups_give_the_same_counters(string file, string text)
    {
        using var cgroup = new TempDirectory();
        File.WriteAllText(cgroup[file], text);

        Assert.Equal(
            [("999:0", "container_fs_reads_bytes_total", 1L), ("999:0", "container_fs_writes_bytes_total", 2L)],
            KernelCounters.OfDisks(cgroup.Path).Select(counter => (counter.Device, counter.Metric.Name, counter.Value))
        );
    }

    [Fact]
    public void A_process_leads_to_the_interfaces_of_its_network_namespace()
    {
        using var cgroup = new TempDirectory();
        File.WriteAllText(cgroup["cgroup.procs"], $"{Environment.ProcessId}\n");

        Assert.Equal(4, KernelCounters.OfInterfaces(cgroup.Path).Count(counter => counter.Device == "lo"));
    }
}
