using System.Diagnostics;
using Trireme.Lab;
using Trireme.Lab.Cables;

namespace Trireme.Bench.Failover;

/// <summary>Stresses a lab without failing a node, and reports anything that failed over.</summary>
internal sealed class StabilityRun(BenchLab lab)
{
    private static readonly string[] s_nodeComponents = ["supervisor", "containerd", "kubelet", "proxy"];
    private static readonly string[] s_serverComponents =
    [
        "etcd",
        "apiserver",
        "controller-manager",
        "scheduler",
        "keepalived",
        "ingress",
    ];

    // Long enough for a restart's consequences to show before the next one.
    private static readonly TimeSpan s_restartInterval = TimeSpan.FromSeconds(20);

    private readonly IReadOnlyList<LabMachine> _machines = lab.Spec.Machines;

    public async Task<bool> RunAsync(TimeSpan duration, CancellationToken cancellationToken)
    {
        var web = new Workload("web", 30100) { Replicas = _machines.Count };
        await web.DeployAsync(lab, cancellationToken);
        await Wait.UntilAsync(
            "each node has one replica",
            () => web.IsSpreadAsync(lab, cancellationToken),
            cancellationToken
        );
        foreach (var (index, machine) in _machines.Index())
        {
            var fenced = new Workload($"fenced-{index}", 30101 + index)
            {
                IsFenced = true,
                PreferredNode = machine.Name,
            };
            await fenced.DeployAsync(lab, cancellationToken);
        }

        var before = await ContainersAsync(cancellationToken);
        await StartLoadAsync(cancellationToken);
        var stopwatch = Stopwatch.StartNew();
        await UpgradeAsync(cancellationToken);

        var restarts = 0;
        var components = s_nodeComponents.Concat(s_serverComponents).ToList();
        for (; restarts < components.Count || stopwatch.Elapsed < duration; restarts++)
        {
            var (round, index) = Math.DivRem(restarts, components.Count);
            var hosts = _machines.Where(machine => machine.Server || index < s_nodeComponents.Length).ToList();
            var host = hosts[(round + index) % hosts.Count].Name;
            Console.Error.WriteLine($"{TimeProvider.System.GetUtcNow():T} killing {components[index]} on {host}");
            await lab.LabAsync("kill", [host, components[index]], cancellationToken);
            await Task.Delay(s_restartInterval, TimeProvider.System, cancellationToken);
            await lab.AwaitHealthyAsync(cancellationToken);
        }

        List<string> findings =
        [
            .. FailoverChecks.Replaced(before, await ContainersAsync(cancellationToken)),
            .. LogLines("proxy", "is unreachable"),
            .. LogLines("controller-manager", "has failed: "),
            .. LogLines("controller-manager", "stopped sending heartbeats"),
        ];
        findings.ForEach(Console.WriteLine);
        Console.WriteLine(
            $"{findings.Count} false failovers in {stopwatch.Elapsed.TotalMinutes:0} minutes with one upgrade and {restarts} restarts"
        );
        return findings.Count == 0;
    }

    // The busy loops run outside of pods, where no reservation holds them back. They end with their machines.
    private async Task StartLoadAsync(CancellationToken cancellationToken)
    {
        const string BusyLoops =
            "for i in $(seq $(nproc)); do setsid sh -c 'while :; do :; done' > /dev/null 2>&1 & done";
        var names = _machines.Select(machine => machine.Name).ToList();
        await Task.WhenAll(
            names.Select(name => lab.LabAsync("exec", [name, "--", "sh", "-c", BusyLoops], cancellationToken))
        );
        await new CableFaults(lab.Spec).DropAsync(Way.Between(names, names), Frames.Percent(5), cancellationToken);
    }

    private async Task UpgradeAsync(CancellationToken cancellationToken)
    {
        // Binaries are identified by their hash, so trailing bytes make another version.
        var binary = Path.Combine(Directory.CreateDirectory(Path.Combine(lab.Folder, "next")).FullName, "trireme");
        File.Copy(lab.Binary, binary);
        await File.AppendAllTextAsync(binary, "next", cancellationToken);
        await Wait.UntilAsync(
            "the upgrade is possible",
            async () => (await RunAsync("plan")).Length > 0,
            cancellationToken
        );
        Console.Error.WriteLine(await RunAsync("apply"));
        await lab.AwaitHealthyAsync(cancellationToken);

        Task<string> RunAsync(string verb) =>
            lab.LabAsync(
                "exec",
                [_machines[0].Name, "--", binary, "upgrade", verb, "--data-dir", lab.DataOf(_machines[0])],
                cancellationToken
            );
    }

    private async Task<List<string>> ContainersAsync(CancellationToken cancellationToken) =>
        [
            .. (await lab.PodsAsync("app", cancellationToken)).Select(pod =>
                $"{pod.Metadata.Name} {pod.Status?.ContainerStatuses?[0].ContainerID}"
            ),
        ];

    // Logs, because a component's counters start again with it.
    private IEnumerable<string> LogLines(string component, string text) =>
        from machine in _machines
        where machine.Server || s_nodeComponents.Contains(component)
        from line in FailoverChecks.LogLines(Path.Combine(lab.DataOf(machine), "logs"), component, text)
        select $"{machine.Name}: {line}";
}
