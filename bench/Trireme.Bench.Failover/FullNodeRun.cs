using System.Diagnostics;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Lab;

namespace Trireme.Bench.Failover;

/// <summary>Cuts the power of a worker with many one-replica Deployments, and times each as its client sees it.</summary>
internal sealed class FullNodeRun(BenchLab lab, int count, bool hasVolumes)
{
    private const int FirstPort = 30200;
    private const string PriorityClass = "important";

    private static readonly string[] s_signsOfIllness = ["NodeFailed", "NodeNotReady", "NodeUnhealthy", "Evicted"];

    private readonly LabMachine _victim = lab.Spec.Machines.Last(machine => !machine.Server);

    /// <returns>Whether every limit held.</returns>
    public async Task<bool> RunAsync(CancellationToken cancellationToken)
    {
        var workloads = Enumerable.Range(0, count).Select(Describe).ToList();
        var survivors = lab.Spec.Machines.Where(machine => machine != _victim).ToList();
        var client = new ServiceClient(survivors);
        await lab.AwaitHealthyAsync(cancellationToken);
        var bare = await new BareRuntime(lab).TimeAsync(survivors, count, cancellationToken);
        await DeployAsync(workloads, cancellationToken);
        foreach (var workload in workloads)
        {
            await Wait.UntilAsync($"{workload.Name} answers", () => client.AnswersAsync(workload), cancellationToken);
        }

        await lab.AwaitHeartbeatsAsync(_victim.Name, cancellationToken);
        var (cutAt, sinceFault) = (TimeProvider.System.GetUtcNow(), Stopwatch.StartNew());
        await lab.LabAsync("poweroff", [_victim.Name], cancellationToken);
        var seconds = await Task.WhenAll(
            workloads.Select(workload =>
                Wait.TimeAsync(sinceFault, () => client.AnswersAsync(workload), cancellationToken)
            )
        );

        var important = seconds[workloads.FindIndex(workload => workload.PriorityClass is not null)];
        var ill = await FindIllSurvivorsAsync(cutAt, cancellationToken);
        Console.WriteLine(
            $"{count} Deployments{(hasVolumes ? " with replicated volumes" : "")}, seconds until they serve"
        );
        Console.WriteLine($"  first {seconds.Min():0.0}, median {seconds.Order().ElementAt(count / 2):0.0}");
        Console.WriteLine($"  the high-priority one came {seconds.Count(other => other < important) + 1}. of {count}");
        Console.WriteLine($"  bare containerd starts as many in {bare:0.0}");
        ill.ForEach(finding => Console.WriteLine($"  MISSED: {finding}"));
        bool[] held =
        [
            Require(
                "high priority",
                important,
                hasVolumes ? FailoverLimits.PodWithVolumes : FailoverLimits.StatelessPod
            ),
            Require("all", seconds.Max(), hasVolumes ? 60 : Math.Max(30, 10 + (1.2 * bare))),
            ill.Count == 0,
        ];
        return !held.Contains(false);
    }

    private static bool Require(string what, double seconds, double limit)
    {
        Console.WriteLine($"  {what} {seconds:0.0}{(seconds <= limit ? "" : $"  MISSED: the limit is {limit:0.#}")}");
        return seconds <= limit;
    }

    // The important one is in the middle, so that no order by name or age favours it.
    private Workload Describe(int index) =>
        new($"app-{index:000}", FirstPort + index)
        {
            PreferredNode = _victim.Name,
            PriorityClass = index == count / 2 ? PriorityClass : null,
            HasVolume = hasVolumes,
        };

    private async Task DeployAsync(List<Workload> workloads, CancellationToken cancellationToken)
    {
        await lab.KubectlAsync(["create", "priorityclass", PriorityClass, "--value=1000"], null, cancellationToken);
        string[] survivors =
        [
            .. lab.Spec.Machines.Where(machine => machine != _victim).Select(machine => machine.Name),
        ];

        // A preference alone would not keep so many pods on one node.
        await lab.KubectlAsync(["taint", "node", .. survivors, "bench:NoSchedule"], null, cancellationToken);
        var manifests = string.Join("\n---\n", workloads.Select(workload => workload.Manifest()));
        await lab.KubectlAsync(["apply", "--validate=false", "-f", "-"], manifests, cancellationToken);
        await Wait.UntilAsync(
            $"all pods are ready on {_victim.Name}",
            async () =>
                (await lab.PodsAsync("app", cancellationToken)).Count(pod =>
                    pod.IsReady() && pod.Spec!.NodeName == _victim.Name
                ) == count,
            cancellationToken
        );
        await lab.KubectlAsync(["taint", "node", .. survivors, "bench-"], null, cancellationToken);
    }

    // A condition that has ended still has the time of its change.
    private async Task<List<string>> FindIllSurvivorsAsync(DateTimeOffset since, CancellationToken cancellationToken)
    {
        var nodes = await lab.Client.ListAsync<Node>(null, null, cancellationToken);
        var events = await lab.Client.ListAsync<Event>(
            null,
            new() { FieldSelector = "involvedObject.kind=Node" },
            cancellationToken
        );
        var conditions =
            from node in nodes.Items
            where node.Metadata.Name != _victim.Name
            from condition in node.Status?.Conditions ?? []
            where
                condition.LastTransitionTime >= since
                && (condition.Type == "Ready" || NodeProblems.Types.Contains(condition.Type))
            select $"{node.Metadata.Name} changed its condition {condition.Type}: {condition.Message}";
        var reports =
            from report in events.Items
            where report.InvolvedObject?.Name != _victim.Name && report.LastTimestamp >= since
            where s_signsOfIllness.Contains(report.Reason)
            select $"{report.InvolvedObject?.Name}: {report.Message}";
        return [.. conditions, .. reports];
    }
}
