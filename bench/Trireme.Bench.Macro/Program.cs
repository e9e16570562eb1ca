using System.Globalization;
using Trireme.Bench.Macro;

const string Usage = """
    usage: Trireme.Bench.Macro create|list|schedule KUBECONFIG [COUNT] [CALLERS|NODES]    a cluster that runs, this or any other that speaks the Kubernetes API
           Trireme.Bench.Macro watch KUBECONFIG [WATCHERS] [EVENTS] [WRITERS]            the same
           Trireme.Bench.Macro beside KUBECONFIG [CALLERS]                               the same: one writer alone, beside Leases and beside a flood of events
           Trireme.Bench.Macro write KUBECONFIG [COUNT] [CALLERS]                        the same, on this machine: with and without policies and webhooks
           Trireme.Bench.Macro workloads KUBECONFIG [COUNT]                              its nodes: pods, jobs, a StatefulSet
           Trireme.Bench.Macro server-memory KUBECONFIG PROCESS [COUNT]                  its API server, by the id of its process
           Trireme.Bench.Macro server|lab PROGRAM                                        one embedded server; a lab of three servers
           Trireme.Bench.Macro memory PROGRAM [PODS] [COMPONENT]                         controller manager and scheduler with that many running pods
           Trireme.Bench.Macro start PROGRAM [PODS]                                      an API server that finds that many running pods in its embedded store
           Trireme.Bench.Macro take-over PROGRAM LAB KUBECONFIG                          a lab that runs
    """;

int Number(int position, int fallback) => args.Length > position ? int.Parse(args[position], CultureInfo.InvariantCulture) : fallback;

Task OnClusterAsync(string kubeconfig, Func<ClusterUnderTest, Task> measure) => UsingAsync(new ClusterUnderTest(kubeconfig), measure);

static async Task UsingAsync(ClusterUnderTest cluster, Func<ClusterUnderTest, Task> measure)
{
    using (cluster)
    {
        await measure(cluster);
    }
}

// Each prints a line per figure; docs/test-results/performance.md has those of Kubernetes to compare with.
Task? measurement = args switch
{
    ["create", var kubeconfig, ..] => OnClusterAsync(kubeconfig, c => Measurements.CreateAsync(c, Number(2, 3000), Number(3, 32))),
    ["write", var kubeconfig, ..] => OnClusterAsync(kubeconfig, c => new WriteMeasurements(c, Number(2, 2000), Number(3, 32)).RunAsync()),
    ["beside", var kubeconfig, ..] => OnClusterAsync(kubeconfig, c => new NeighbourMeasurements(c).RunAsync(Number(2, 64))),
    ["list", var kubeconfig, ..] => OnClusterAsync(kubeconfig, c => Measurements.ListAsync(c, Number(2, 10_000))),
    ["watch", var kubeconfig, ..] => OnClusterAsync(kubeconfig, c => Measurements.WatchAsync(c, Number(2, 500), Number(3, 500), Number(4, 1))),
    ["server-memory", var kubeconfig, var process, ..] => OnClusterAsync(kubeconfig, c => Measurements.MemoryAsync(c, int.Parse(process, CultureInfo.InvariantCulture), Number(3, 10_000))),
    ["schedule", var kubeconfig, ..] => OnClusterAsync(kubeconfig, c => Measurements.ScheduleAsync(c, Number(2, 1000), Number(3, 100))),
    ["workloads", var kubeconfig, ..] => OnClusterAsync(kubeconfig, c => new WorkloadMeasurements(c).RunAsync(Number(2, 100))),
    ["server", var program] => new ProcessMeasurements(program).ServerAsync(),
    ["lab", var program] => new ProcessMeasurements(program).LabAsync(),
    ["memory", var program, ..] => new ProcessMeasurements(program).MemoryAsync(Number(2, 10_000), args.ElementAtOrDefault(3)),
    ["start", var program, ..] => new ProcessMeasurements(program).StartAsync(Number(2, 150_000)),
    ["take-over", var program, var lab, var kubeconfig] => OnClusterAsync(kubeconfig, c => new ProcessMeasurements(program).TakeOverAsync(c, lab)),
    _ => null,
};
if (measurement is null)
{
    Console.Error.WriteLine(Usage);
    return 2;
}

await measurement;
return 0;
