using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.RealRuntime;

/// <summary>What collectors and dashboards read from a node.</summary>
public sealed class MonitoringTests : OnContainerd
{
    private const long MemoryLimit = 32 << 20;

    [Fact]
    public async Task The_summary_has_the_rates_memory_and_traffic_of_node_pods_and_containers()
    {
        await RunLimitedAsync("while :; do :; done");

        // A rate needs an earlier request.
        JsonNode summary = new JsonObject();
        await Eventually.HoldsAsync(
            async () =>
            {
                summary = JsonNode.Parse((await Rig.GetAsync("/stats/summary")).Body)!;
                return summary["pods"] is JsonArray and [{ } first] && first["cpu"]?["usageNanoCores"] is not null;
            },
            "the pod has a CPU rate"
        );

        var (node, pod) = (summary["node"]!, summary["pods"]![0]!);
        JsonNode[] limited = [pod, pod["containers"]![0]!];
        Assert.InRange((long)pod["cpu"]!["usageNanoCores"]!, 1, 200_000_000);
        Assert.True((long?)node["cpu"]!["usageNanoCores"] > 0);
        Assert.NotNull(node["network"]!["rxBytes"]);
        Assert.Null(pod["network"]); // It uses the host's.
        Assert.All(limited.Append(node), part =>
        {
            Assert.InRange((long)part["memory"]!["rssBytes"]!, 1, (long)part["memory"]!["usageBytes"]!);
            Assert.True((long?)part["memory"]!["pageFaults"] > 0);
            Assert.NotNull(part["startTime"]);
        });
        Assert.All(limited.Select(part => part["memory"]!), memory =>
            Assert.Equal(MemoryLimit, (long?)memory["availableBytes"] + (long?)memory["workingSetBytes"])
        );
    }

    [Fact]
    public async Task A_pod_with_its_own_network_has_the_traffic_of_that_network()
    {
        Rig.Run("own", spec => (spec.Containers, spec.HostNetwork) = ([Container("main", "exec sleep 999")], false));
        await Rig.UntilReadyAsync("own");

        // The runtime's network plugin creates no interface.
        var namespaces = Path.Combine(Containerd.Machine.CniBin, "nowhere.namespaces");
        var network = $"--net={File.ReadLines(namespaces).Last()}";
        await LoopDisk.RunAsync("nsenter", network, "ip", "link", "add", "eth0", "type", "veth", "peer", "veth0");

        var pod = JsonNode.Parse((await Rig.GetAsync("/stats/summary")).Body)!["pods"]![0]!;
        var traffic = pod["network"]?["interfaces"]?.AsArray().Single(one => (string?)one!["name"] == "eth0");
        Assert.Equal(0, (long?)traffic?["txBytes"]);
    }

    [Fact]
    public async Task A_container_shows_its_limits_and_then_its_death_at_the_memory_limit()
    {
        await RunLimitedAsync("until [ -s /dev/termination-log ]; do sleep 0.1; done; x=x; while :; do x=$x$x; done");
        var page = (await Rig.GetAsync("/metrics/cadvisor")).Body;
        var id = ContainerId("limited");

        Assert.Equal("100000", ValueOf("container_spec_cpu_period"));
        Assert.Equal("10000", ValueOf("container_spec_cpu_quota"));
        Assert.Equal("102", ValueOf("container_spec_cpu_shares"));
        Assert.Equal($"{MemoryLimit}", ValueOf("container_spec_memory_limit_bytes"));
        Assert.Equal("0", ValueOf("container_oom_events_total"));

        using var cri = new Cri.CriClient(Containerd.Socket, TimeProvider.System);
        await cri.ExecSyncAsync(
            id,
            ["sh", "-c", "echo now > /dev/termination-log"],
            TimeSpan.FromSeconds(20),
            CancellationToken.None
        );
        await Rig.UntilAsync("limited", pod => Status(pod).State?.Terminated is not null, "it is killed");
        page = (await Rig.GetAsync("/metrics/cadvisor")).Body;

        Assert.Equal("1", ValueOf("container_oom_events_total"));
        Assert.Null(ValueOf("container_spec_memory_limit_bytes"));

        string? ValueOf(string metric) =>
            page.Split('\n')
                .SingleOrDefault(line =>
                    line.StartsWith($"{metric}{{container=\"main\",id=\"{id}\"", StringComparison.Ordinal)
                )
                ?.Split(' ')[^1];
    }

    private async Task RunLimitedAsync(string script)
    {
        var container = Container("main", script);
        container.Resources = new ResourceRequirements
        {
            Requests = new() { ["cpu"] = "100m", ["memory"] = "32Mi" },
            Limits = new() { ["cpu"] = "100m", ["memory"] = "32Mi" },
        };
        Rig.Run("limited", spec => (spec.Containers, spec.RestartPolicy) = ([container], "Never"));
        await Rig.UntilReadyAsync("limited");
    }
}
