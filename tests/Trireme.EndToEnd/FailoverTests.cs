using Trireme.EndToEnd.Checks;

namespace Trireme.EndToEnd;

/// <summary>Applications fail over from a partitioned node. bench/failover measures how fast.</summary>
public class FailoverTests(LabFixture lab)
{
    private const string Namespace = "failover";
    private const int FencedPort = 8291;
    private const int UnfencedPort = 8292;

    // Well below the five minutes after which Kubernetes' default toleration would evict the pods anyway.
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(3);

    private string _victim = "";

    [Fact]
    public async Task Stateless_and_fenced_pods_leave_a_partitioned_node_and_the_others_stay()
    {
        await LabFaults.WholeAsync();

        // On a busy host, elections can last long enough to count as an outage, which rightly suspends fast failover.
        string[] leaders = [await LabFaults.EtcdLeaderAsync(), await lab.HolderAsync("kube-controller-manager")];
        _victim = LabFaults.Servers.Except(leaders).Last();
        await lab.KubectlAsync("create", "namespace", Namespace);
        const string Toleration =
            "{ key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 300 }";
        await Task.WhenAll(
            DeployAsync("Deployment", "stateless", 8290),
            DeployAsync("Deployment", "tolerant", 8290, toleration: Toleration),
            DeployAsync("StatefulSet", "fenced", FencedPort, annotation: "trireme.dev/failover: fence"),
            DeployAsync("StatefulSet", "unfenced", UnfencedPort),
            AwaitHeartbeatsAsync()
        );
        var fenced = Assert.Single(await ProcessesAsync(FencedPort));
        var unfenced = Assert.Single(await ProcessesAsync(UnfencedPort));

        await LabFixture.LabAsync("cut", _victim);

        await AwaitReplacedAsync(FencedPort, fenced);
        await AwaitRunningAsync("fenced", $"!={_victim}");
        await AwaitRunningAsync("stateless", $"!={_victim}");
        await Violation.IsFoundAsync("tolerant runs on a node", () =>
            AwaitRunningAsync("tolerant", $"!={_victim}", TimeSpan.Zero)
        );
        await LabFaults.AssertContainersStayAsync([unfenced], $"demo --port {UnfencedPort}");
        const string NodesAndDeletions = "jsonpath={.items[*].spec.nodeName}{.items[*].metadata.deletionTimestamp}";
        var others = await lab.AskAsync([
            "-n",
            Namespace,
            "get",
            "pods",
            "-l",
            "app in (tolerant,unfenced)",
            "-o",
            NodesAndDeletions,
        ]);
        Assert.Equal($"{_victim} {_victim}", others.Trim());

        await LabFixture.LabAsync("heal", _victim);
        await LabFaults.WholeAsync();
        Assert.Single(await ProcessesAsync(FencedPort));
        await AwaitExplainedAsync("stateless", $"Node {_victim}: NotReady", "FastFailover");
        await lab.AskAsync(["delete", "namespace", Namespace, "--ignore-not-found"]);
    }

    private static Task AwaitExplainedAsync(string name, params string[] entries) =>
        LabFixture.EventuallyAsync($"the timeline explains the outage of {name}", s_timeout, async () =>
        {
            string[] arguments = ["why", $"{Namespace}/{name}", "--since", "1h", "--name", LabFixture.Name];
            var result = await Shell.TryAsync(Repository.Program, arguments);
            return (entries.All(entry => result.Output.Contains(entry, StringComparison.Ordinal)), result.ToString());
        });

    internal static Task AwaitReplacedAsync(int port, string oldProcess) =>
        LabFixture.EventuallyAsync("the fenced pod is replaced", s_timeout, async () =>
        {
            var processes = await ProcessesAsync(port);
            Assert.True(processes.Count <= 1, "the fenced pod runs twice");
            return (processes is [var process] && process != oldProcess, string.Join(' ', processes));
        });

    private static Task<List<string>> ProcessesAsync(int port) => LabFaults.ContainersAsync($"demo --port {port}");

    private async Task DeployAsync(string kind, string name, int port, string annotation = "", string toleration = "")
    {
        var manifest = $$"""
            apiVersion: apps/v1
            kind: {{kind}}
            metadata: { name: {{name}} }
            spec:
              selector: { matchLabels: { app: {{name}} } }
              template:
                metadata: { labels: { app: {{name}} }, annotations: { {{annotation}} } }
                spec:
                  tolerations: [{{toleration}}]
                  affinity:
                    nodeAffinity:
                      preferredDuringSchedulingIgnoredDuringExecution:
                      - weight: 100
                        preference: { matchFields: [{ key: metadata.name, operator: In, values: [{{_victim}}] }] }
                  containers:
                  - { name: web, image: "localhost/trireme:dev", args: [demo, --port, "{{port}}"] }
            """;
        await lab.AskAsync(["-n", Namespace, "apply", "-f", "-"], manifest);
        await AwaitRunningAsync(name, $"={_victim}");
    }

    private Task AwaitRunningAsync(string name, string node, TimeSpan? within = null) =>
        LabFixture.EventuallyAsync($"{name} runs on a node {node}", within ?? s_timeout, async () =>
        {
            var pods = await lab.AskAsync([
                "-n",
                Namespace,
                "get",
                "pods",
                "-l",
                $"app={name}",
                $"--field-selector=spec.nodeName{node}",
            ]);
            return (pods.Contains("Running", StringComparison.Ordinal), pods);
        });

    // A controller manager that an earlier test restarted acts only on nodes that it has seen renewing.
    private Task AwaitHeartbeatsAsync()
    {
        HashSet<string> seen = [];
        return LabFixture.EventuallyAsync("the node renews its Lease three times", s_timeout, async () =>
        {
            seen.Add(
                await lab.AskAsync([
                    "-n",
                    "kube-node-lease",
                    "get",
                    "lease",
                    _victim,
                    "-o",
                    "jsonpath={.spec.renewTime}",
                ])
            );
            return (seen.Count > 3, string.Join(' ', seen));
        });
    }
}
