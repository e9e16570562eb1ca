using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Components that hang, and components whose keeper dies.</summary>
public class HaltTests(LabFixture lab)
{
    [Theory]
    [InlineData("apiserver")]
    [InlineData("etcd")]
    [InlineData("supervisor")]
    public async Task Clients_go_round_a_hung_component_and_it_stays_halted_until_told_to_go_on(string component)
    {
        await LabFaults.WholeAsync();
        await using var pause = component == "apiserver" ? await AutomationPause.BeginAsync() : null;
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(20);
        var machine = component == "etcd" ? await LabFaults.EtcdLeaderAsync() : await LabFaults.VirtualAddressHolderAsync();
        var process = (await LabFaults.ProcessesAsync(machine))[component];
        writer.Begin();
        try
        {
            await LabFixture.LabAsync("stop", machine, component);
            await writer.AwaitWritesAsync(30);

            Assert.Equal(process, (await LabFaults.ProcessesAsync(machine))[component]);
            using var described = await LabFixture.DescribeAsync();
            Assert.Contains("\"stopped\"", described.RootElement.GetRawText(), StringComparison.Ordinal);
        }
        finally
        {
            await LabFixture.LabAsync("cont", machine, component);
        }

        await LabFaults.WholeAsync();
        await writer.ConcludeAsync($"hung {component}", LabFaults.GapBound);
    }

    [Fact]
    public async Task A_killed_supervisor_comes_back_and_restarts_nothing()
    {
        await LabFaults.WholeAsync();
        var before = await LabFaults.ProcessesAsync("server-3");

        await LabFaults.RestartAsync("server-3", "supervisor");

        await LabFaults.WholeAsync();
        var after = await LabFaults.ProcessesAsync("server-3");
        before.Remove("supervisor");
        after.Remove("supervisor");
        Assert.Equal(before, after);
    }

    [Fact]
    public async Task Containers_run_on_when_containerd_kubelet_and_proxy_are_killed()
    {
        await lab.AskAsync(["-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=120s"]);

        // Cluster DNS has a replica on each machine, but may still be spreading after an earlier fault.
        List<string> containers = [];
        await LabFixture.EventuallyAsync("each server runs one DNS replica", LabFaults.Deadline, async () =>
        {
            var nodes = await lab.AskAsync(["-n", "kube-system", "get", "pods", "-l", "k8s-app=kube-dns", "--field-selector=status.phase=Running", "-o", "jsonpath={.items[*].spec.nodeName}"]);
            containers = await LabFaults.ContainersAsync("dns");
            return (nodes.Trim().Split(' ').Order().SequenceEqual(LabFaults.Servers) && containers.Count == LabFaults.Servers.Count, $"{nodes}; {containers.Count} processes");
        });
        foreach (var component in new[] { "containerd", "kubelet", "proxy" })
        {
            await LabFaults.RestartAsync("server-2", component);
        }

        await LabFaults.WholeAsync();
        await LabFaults.AssertContainersStayAsync(containers, "dns");
    }
}
