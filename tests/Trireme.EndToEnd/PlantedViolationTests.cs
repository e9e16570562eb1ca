using Trireme.EndToEnd.Checks;
using Trireme.EndToEnd.Traffic;

namespace Trireme.EndToEnd;

/// <summary>Breaks promises from outside a real cluster, and expects the other tests' checks to fail.</summary>
public class PlantedViolationTests(LabFixture lab)
{
    private const int Port = 8293;

    [Fact]
    public async Task A_lost_write_is_found()
    {
        await using var writer = new Writer(lab.Kubeconfig);
        await writer.AwaitWritesAsync(5);
        await writer.VerifyAsync();

        // The writer creates its current object again, so there is no point in waiting for the deletion.
        await lab.AskAsync(["delete", "configmaps", "-l", writer.Selector, "--wait=false"]);
        await writer.AwaitWritesAsync(5);

        await Violation.IsFoundAsync("acknowledged writes are lost", writer.VerifyAsync);
    }

    [Fact]
    public async Task A_pod_that_runs_twice_and_a_container_that_ends_are_found()
    {
        await DeployAsync("twice", replicas: 2);
        var containers = await AwaitContainersAsync(2);
        await LabFaults.AssertContainersStayAsync(containers, $"demo --port {Port}");

        await Violation.IsFoundAsync("runs twice", () => FailoverTests.AwaitReplacedAsync(Port, containers[0]));

        await lab.AskAsync(["delete", "deployment", "twice", "--ignore-not-found"]);
        await AwaitContainersAsync(0);
        await Violation.IsFoundAsync("containers did not stay", () =>
            LabFaults.AssertContainersStayAsync(containers, $"demo --port {Port}")
        );
    }

    [Fact]
    public async Task A_Deployment_that_is_never_scheduled_is_found()
    {
        await DeployAsync("unscheduled", replicas: 1, scheduler: "absent");

        await Violation.IsFoundAsync("is not rolled out", () =>
            lab.RolloutAsync("unscheduled", TimeSpan.FromSeconds(1))
        );

        await lab.AskAsync(["delete", "deployment", "unscheduled", "--ignore-not-found"]);
    }

    [Fact]
    public async Task A_server_that_does_not_recover_is_found()
    {
        await LabFaults.WholeAsync();
        await using var pause = await AutomationPause.BeginAsync();
        await LabFixture.LabAsync("stop", "server-3", "apiserver");
        try
        {
            await Violation.IsFoundAsync("the lab is whole again", () => LabFaults.WholeAsync(within: TimeSpan.Zero));
        }
        finally
        {
            await LabFixture.LabAsync("cont", "server-3", "apiserver");
        }

        await LabFaults.WholeAsync();
    }

    [Fact]
    public Task An_upgrade_that_leaves_the_old_binary_running_is_found() =>
        Violation.IsFoundAsync("runs another binary", () => UpgradeTests.AssertRunsAsync(UpgradeTests.Hash("/bin/sh")));

    private static async Task<List<string>> AwaitContainersAsync(int count)
    {
        List<string> found = [];
        await LabFixture.EventuallyAsync($"{count} containers run", LabFaults.Deadline, async () =>
        {
            found = await LabFaults.ContainersAsync($"demo --port {Port}");
            return (found.Count == count, string.Join(' ', found));
        });
        return found;
    }

    private Task DeployAsync(string name, int replicas, string scheduler = "default-scheduler")
    {
        var manifest = $$"""
            apiVersion: apps/v1
            kind: Deployment
            metadata: { name: {{name}}, annotations: { trireme.dev/rebalance: "false" } }
            spec:
              replicas: {{replicas}}
              selector: { matchLabels: { app: {{name}} } }
              template:
                metadata: { labels: { app: {{name}} } }
                spec:
                  schedulerName: {{scheduler}}
                  terminationGracePeriodSeconds: 1
                  containers:
                  - { name: web, image: "localhost/trireme:dev", args: [demo, --port, "{{Port}}"] }
            """;
        return lab.AskAsync(["apply", "-f", "-"], manifest);
    }
}
