using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Server;

namespace Trireme.Kubelet.Tests.Server;

public class CadvisorMetricsTests
{
    [Fact]
    public void Containers_and_their_networks_are_told_by_pod()
    {
        var container = new Container
        {
            Id = "c1",
            Metadata = new ContainerMetadata { Name = "main" },
            ImageRef = "sha256:1",
            Image = new ImageSpec { UserSpecifiedImage = "app:1" },
            Labels = { [RuntimeLabels.PodNamespace] = "default", [RuntimeLabels.PodName] = "web" },
        };
        var stats = new ContainerStats
        {
            Attributes = new ContainerAttributes { Id = "c1" },
            Cpu = new CpuUsage { UsageCoreNanoSeconds = new UInt64Value { Value = 1_500_000_000 } },
            Memory = new MemoryUsage { WorkingSetBytes = new UInt64Value { Value = 4096 } },
        };
        var sandbox = new PodSandboxStats
        {
            Attributes = new PodSandboxAttributes { Id = "s1", Metadata = new PodSandboxMetadata { Name = "web", Namespace = "default" } },
            Linux = new LinuxPodSandboxStats { Network = new NetworkUsage { DefaultInterface = new NetworkInterfaceUsage { Name = "eth0", RxBytes = new UInt64Value { Value = 7 } } } },
        };

        var counts = new Dictionary<string, long> { ["nr_throttled"] = 3 };
        var text = CadvisorMetrics.Format([stats, new ContainerStats { Attributes = new ContainerAttributes { Id = "gone" }, Cpu = stats.Cpu }], new() { ["c1"] = container }, [sandbox], _ => counts)
            .ToString();

        const string labels = "container=\"main\",id=\"c1\",image=\"app:1\",name=\"c1\",namespace=\"default\",pod=\"web\"";
        Assert.Contains($"\ncontainer_cpu_usage_seconds_total{{cpu=\"total\",{labels}}} 1.5\n", text, StringComparison.Ordinal);
        Assert.Contains($"\ncontainer_memory_working_set_bytes{{{labels}}} 4096\n", text, StringComparison.Ordinal);
        Assert.Contains("\ncontainer_network_receive_bytes_total{id=\"s1\",image=\"\",interface=\"eth0\",name=\"s1\",namespace=\"default\",pod=\"web\"} 7\n", text, StringComparison.Ordinal);
        Assert.Contains($"\ncontainer_cpu_cfs_throttled_periods_total{{{labels}}} 3\n", text, StringComparison.Ordinal);
        (stats.Cpu, stats.Memory) = (null, null); // it has ended
        Assert.DoesNotContain("main", CadvisorMetrics.Format([stats], new() { ["c1"] = container }, [], _ => counts).ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain("gone", text, StringComparison.Ordinal);
    }
}
