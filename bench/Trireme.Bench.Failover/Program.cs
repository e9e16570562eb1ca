using System.CommandLine;
using Trireme.Bench;
using Trireme.Bench.Failover;
using static Trireme.Bench.BenchCommand;

var binary = new Option<FileInfo>("--binary")
{
    Description = "Binary to test; bench/failover passes this checkout's",
    Required = true,
    Recursive = true,
}.AcceptExistingOnly();
var baseline = new Option<FileInfo>("--baseline")
{
    Description = "Also measure one worker power cut with this binary, and print the ratios",
}.AcceptExistingOnly();
var runs = Count("--runs", "Runs of each fault and target", 10);
var faults = new Option<Fault[]>("--fault")
{
    Description = "Faults to inject",
    DefaultValueFactory = _ => Enum.GetValues<Fault>(),
};
var targets = new Option<Target[]>("--target")
{
    Description = "What fails",
    DefaultValueFactory = _ => Enum.GetValues<Target>(),
};
var minutes = Count("--minutes", "Minimum duration", 30);

var stability = new Command("stability", "Check that CPU load, packet loss, restarts and an upgrade cause no failover")
{
    minutes,
};
stability.SetAction(
    (parsed, cancellationToken) =>
        ExitCodeAsync(async () =>
        {
            await using var lab = await BenchLab.CreateAsync(
                parsed.GetRequiredValue(binary),
                workers: 1,
                cancellationToken
            );
            return await new StabilityRun(lab).RunAsync(
                TimeSpan.FromMinutes(parsed.GetValue(minutes)),
                cancellationToken
            );
        })
);

var deployments = new Option<int?>("--deployments") { Description = "How many; by default 60, or 20 with --volumes" };
var volumes = new Option<bool>("--volumes") { Description = "Give each a replicated volume" };
var fullNode = new Command("full-node", "Check the failover of a worker with many Deployments")
{
    deployments,
    volumes,
};
fullNode.SetAction(
    (parsed, cancellationToken) =>
        ExitCodeAsync(async () =>
        {
            var hasVolumes = parsed.GetValue(volumes);
            await using var lab = await BenchLab.CreateAsync(
                parsed.GetRequiredValue(binary),
                workers: 1,
                cancellationToken,
                hasVolumes ? ["--storage"] : []
            );
            var count = Math.Max(1, parsed.GetValue(deployments) ?? (hasVolumes ? 20 : 60));
            return await new FullNodeRun(lab, count, hasVolumes).RunAsync(cancellationToken);
        })
);

var root = new RootCommand("Check the promised failover times on three servers and three workers in three zones")
{
    binary,
    baseline,
    runs,
    faults,
    targets,
    stability,
    fullNode,
};
root.SetAction(
    (parsed, cancellationToken) =>
        ExitCodeAsync(async () =>
        {
            var scenarios =
                from run in Enumerable.Range(0, parsed.GetValue(runs))
                from fault in parsed.GetRequiredValue(faults)
                from target in parsed.GetRequiredValue(targets)
                select new Scenario(fault, target);
            var results = await MeasureAsync(
                parsed.GetRequiredValue(binary),
                scenarios,
                hasLimits: true,
                cancellationToken
            );
            Console.WriteLine(ResultTable.Headline(results));
            if (parsed.GetValue(baseline) is { } other)
            {
                Scenario[] powerCut = [new(Fault.PowerCut, Target.Worker)];
                var peer = await MeasureAsync(other, powerCut, hasLimits: false, cancellationToken);
                Console.WriteLine(ResultTable.Ratios(results, peer[0]));
            }

            return !FailoverLimits.Misses(results).Any();
        })
);

// After Ctrl-C, removing the lab takes longer than the default allows.
return await root.Parse(args).InvokeAsync(new() { ProcessTerminationTimeout = TimeSpan.FromMinutes(2) });

static async Task<List<Result>> MeasureAsync(
    FileInfo binary,
    IEnumerable<Scenario> scenarios,
    bool hasLimits,
    CancellationToken cancellationToken
)
{
    await using var lab = await BenchLab.CreateAsync(binary, workers: 3, cancellationToken);
    List<Result> results = [];
    try
    {
        foreach (var scenario in scenarios)
        {
            results.Add(await new FailoverRun(lab, scenario, results.Count).RunAsync(cancellationToken));
            Console.Error.WriteLine(ResultTable.Row([results[^1]]));

            // At once, so that a series which is stopped still shows them.
            foreach (var miss in FailoverLimits.Misses(hasLimits ? [results[^1]] : []))
            {
                Console.WriteLine(miss);
            }
        }
    }
    finally
    {
        // An interrupted series still has hours of results.
        Console.WriteLine($"{binary}\n\n{ResultTable.Format(results)}\n");
    }

    return results;
}
