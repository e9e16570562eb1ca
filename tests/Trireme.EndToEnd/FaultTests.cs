using System.Diagnostics;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>The promise of the README: lose any one part, and clients keep working, nothing acknowledged is lost, workloads go on.</summary>
public class FaultTests(LabFixture lab, ITestOutputHelper output)
{
    [Fact]
    public async Task Clients_and_workloads_outlive_the_death_of_any_part()
    {
        await lab.AskAsync(["apply", "-f", Path.Combine(AppContext.BaseDirectory, "Manifests", "web.yaml")]);
        await lab.AskAsync(["rollout", "status", "deployment/web", "--timeout=120s"]);
        await using var writer = new Writer(lab.Kubeconfig);
        await using var probe = new ServiceProbe(lab.WebUrl);
        await writer.AwaitWritesAsync(100);
        await probe.BeginAsync();

        await BreakAsync("kill -9 of an API server", writer, probe, async () => await LabFixture.LabAsync("kill", await LabFaults.VirtualAddressHolderAsync(), "apiserver"));
        await BreakAsync("kill -9 of the etcd leader", writer, probe, async () => await LabFixture.LabAsync("kill", await LabFaults.EtcdLeaderAsync(), "etcd"));
        await BreakAsync(
            "kill -9 of the leading controller-manager", writer, probe, async () => await LabFixture.LabAsync("kill", await lab.HolderAsync("kube-controller-manager"), "controller-manager"));
        await BreakAsync("kill -9 of the leading scheduler", writer, probe, async () => await LabFixture.LabAsync("kill", await lab.HolderAsync("kube-scheduler"), "scheduler"));

        var victim = "";
        await BreakAsync("power cut of the leading machine", writer, probe, async () => await LabFixture.LabAsync("poweroff", victim = await LabFaults.EtcdLeaderAsync()));

        await LabFixture.LabAsync("poweron", victim);
        await LabFaults.WholeAsync();
        await writer.VerifyAsync();
        output.WriteLine($"{writer.Writes} writes were acknowledged, and none is lost");
        await lab.AskAsync(["delete", "deployment,service", "web", "--ignore-not-found"]);
    }

    private async Task BreakAsync(string fault, Writer writer, ServiceProbe probe, Func<Task> inject)
    {
        // One fault at a time: on a slow host, the last victim may still be starting.
        await LabFaults.WholeAsync();
        writer.Begin();
        await inject();
        await writer.AwaitWritesAsync(50);

        // The cluster still does new work: a deployment that did not exist before becomes ready.
        var name = "after-" + Math.Abs(fault.GetHashCode(StringComparison.Ordinal));
        var manifest = await lab.AskAsync(["create", "deployment", name, "--image=localhost/trireme:dev", "--replicas=2", "--dry-run=client", "-o=json", "--", "/usr/local/bin/trireme", "demo"]);
        await lab.AskAsync(["apply", "-f", "-"], manifest);
        var rolledOut = Stopwatch.StartNew();
        await lab.RolloutAsync(name, LabFaults.Deadline);
        rolledOut.Stop();
        await lab.AskAsync(["delete", "deployment", name, "--wait=false", "--ignore-not-found"]);
        var writeGap = await writer.ConcludeAsync(fault, LabFaults.GapBound);
        var serviceGap = await probe.CheckAsync(LabFaults.GapBound);
        output.WriteLine($"{fault}: longest gap {writeGap.TotalSeconds:0.00} s for a writing client, {serviceGap.TotalSeconds:0.00} s for a user of the service; a new deployment was ready after {rolledOut.Elapsed.TotalSeconds:0.0} s");
    }
}
