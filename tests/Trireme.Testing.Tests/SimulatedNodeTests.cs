using k8s;
using k8s.Models;
using static Trireme.Testing.Tests.Objects;

namespace Trireme.Testing.Tests;

public sealed class SimulatedNodeTests
{
    [Fact]
    public async Task A_pod_is_ready_while_its_gate_is_open_and_its_container_runs_on()
    {
        await using var cluster = await TestCluster.StartAsync(new() { Nodes = 1 }, Stop);
        await RunAsync(cluster, "gated", "node-1", "readinessGates: [{conditionType: example.org/lb}]");
        var first = await PodAsync(cluster, "gated");
        Assert.Equal("False", ReadinessOf(first));
        cluster.Clock.Advance(TimeSpan.FromHours(1));

        foreach (var status in (string[])["True", "False", "True"])
        {
            var gate = new V1Patch(new { status = new { conditions = new[] { new { type = "example.org/lb", status } } } }, V1Patch.PatchType.StrategicMergePatch);
            await cluster.Client.CoreV1.PatchNamespacedPodStatusAsync(gate, "gated", "default", cancellationToken: Stop);
            await UntilAsync($"Ready is {status}", async () => ReadinessOf(await PodAsync(cluster, "gated")) == status);
        }

        Assert.Equal(first.Status.ContainerStatuses[0].State.Running.StartedAt, (await PodAsync(cluster, "gated")).Status.ContainerStatuses[0].State.Running.StartedAt);
    }

    [Fact]
    public async Task A_node_without_power_is_lost_after_one_leap_and_its_pods_are_evicted_after_another()
    {
        await using var cluster = await TestCluster.StartAsync(new() { Nodes = 2 }, Stop);
        await RunAsync(cluster, "lost", "node-1");
        await RunAsync(cluster, "kept", "node-2");
        var kept = await PodAsync(cluster, "kept");

        await SwitchAsync(cluster, "node-1", off: true);
        cluster.Clock.Advance(TimeSpan.FromMinutes(1));
        await UntilAsync("its pod is not ready", async () => ReadinessOf(await PodAsync(cluster, "lost")) == "False");
        Assert.Equal("Unknown", (await ReadyOfAsync(cluster, "node-1")).Status);
        Assert.Null((await PodAsync(cluster, "lost")).DeletionTimestamp());

        cluster.Clock.Advance(TimeSpan.FromMinutes(5));
        await UntilAsync("its pod is evicted", async () => (await PodAsync(cluster, "lost")).DeletionTimestamp() is not null);

        await SwitchAsync(cluster, "node-1", off: false);
        await UntilAsync("it is back", async () => (await ReadyOfAsync(cluster, "node-1")).Status == "True");
        Assert.Equal(kept.ResourceVersion(), (await PodAsync(cluster, "kept")).ResourceVersion());
    }

    [Fact]
    public async Task One_long_leap_does_both_and_no_leap_harms_a_node_that_has_power()
    {
        await using var cluster = await TestCluster.StartAsync(new() { Nodes = 2 }, Stop);
        await RunAsync(cluster, "lost", "node-1");
        var before = await ReadyOfAsync(cluster, "node-2");

        await SwitchAsync(cluster, "node-1", off: true);
        cluster.Clock.Advance(TimeSpan.FromDays(1));

        await UntilAsync("its pod is evicted", async () => (await PodAsync(cluster, "lost")).DeletionTimestamp() is not null);
        var after = await ReadyOfAsync(cluster, "node-2");
        Assert.Equal(("True", before.LastTransitionTime), (after.Status, after.LastTransitionTime));
    }

    private static async Task RunAsync(TestCluster cluster, string name, string node, string more = "")
    {
        await cluster.ApplyAsync($$"""{apiVersion: v1, kind: Pod, metadata: {name: {{name}}}, spec: {nodeName: {{node}}, containers: [{name: c, image: web}], {{more}} } }""", Stop);
        await UntilAsync($"{name} runs", async () => (await PodAsync(cluster, name)).Status.Phase == "Running");
    }

    private static Task SwitchAsync(TestCluster cluster, string node, bool off) =>
        cluster.ApplyAsync($$"""{apiVersion: v1, kind: Node, metadata: {name: {{node}}, annotations: {trireme.dev/powered-off: '{{(off ? "true" : "false")}}'} } }""", Stop);

    private static Task<V1Pod> PodAsync(TestCluster cluster, string name) => cluster.Client.CoreV1.ReadNamespacedPodAsync(name, "default", cancellationToken: Stop);

    private static string ReadinessOf(V1Pod pod) => pod.Status.Conditions.Single(c => c.Type == "Ready").Status;

    private static async Task<V1NodeCondition> ReadyOfAsync(TestCluster cluster, string node) =>
        (await cluster.Client.CoreV1.ReadNodeAsync(node, cancellationToken: Stop)).Status.Conditions.Single(c => c.Type == "Ready");
}
