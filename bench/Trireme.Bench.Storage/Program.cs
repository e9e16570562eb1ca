using System.CommandLine;
using Trireme.Bench;
using Trireme.Bench.Storage;
using Trireme.Cluster.Engines;
using Trireme.Lab;
using static Trireme.Bench.BenchCommand;

var binary = new Option<FileInfo>("--binary")
{
    Description = "Binary to test; bench/storage passes this checkout's",
    Required = true,
    Recursive = true,
}.AcceptExistingOnly();
var image = new Option<FileInfo>("--image")
{
    Description = "Archive of examples/postgres/image; bench/storage passes it",
    Required = true,
    Recursive = true,
}.AcceptExistingOnly();
var existing = new Option<string>("--lab")
{
    Description = "Enable storage in this existing lab and use it, instead of a temporary one",
    Recursive = true,
};
var seconds = Count("--seconds", "Duration of each measurement", 20);
var seeds = Count("--seeds", "Number of seeds", 50);
var first = Count("--first", "First seed", 1);
var only = new Option<Fault?>("--fault") { Description = "Inject only this fault" };

var faults = new Command("faults", "Check that PostgreSQL loses no acknowledged transaction under seeded faults")
{
    seeds,
    first,
    only,
};
faults.SetAction(
    (parsed, cancellationToken) =>
        ExitCodeAsync(async () =>
        {
            await using var lab = await OpenAsync(parsed, cancellationToken);
            var scenarios = Enumerable
                .Range(parsed.GetValue(first), parsed.GetValue(seeds))
                .Select(seed => Scenario.Of(seed, parsed.GetValue(only)));
            return await new FaultRun(new StorageLab(lab, parsed.GetRequiredValue(image))).RunAsync(
                scenarios,
                cancellationToken
            );
        })
);

var workers = new Option<bool>("--workers") { Description = "Give each side a worker beside its server" };
var onlySide = new Option<SideFault?>("--fault") { Description = "Inject only this fault" };
var sequences = new Option<bool>("--sequences") { Description = "Inject overlapping faults, drawn from each seed" };
var sides = new Command("sides", "The same with two sides and a distant witness; a missed time fails too")
{
    seeds,
    first,
    workers,
    onlySide,
    sequences,
};
sides.SetAction(
    (parsed, cancellationToken) =>
        ExitCodeAsync(async () =>
        {
            // This process carries the lab's frames. Clients that time out must not take all of its threads.
            ThreadPool.SetMinThreads(32, 32);
            var workerCount = parsed.GetValue(workers) ? 2 : 0;
            await using var lab = await OpenAsync(
                parsed,
                cancellationToken,
                workerCount,
                "--servers",
                "2",
                "--witness"
            );
            await using var network = new SideNetwork(lab);
            var run = new SideRun(new StorageLab(lab, parsed.GetRequiredValue(image)), network);
            var range = Enumerable.Range(parsed.GetValue(first), parsed.GetValue(seeds));
            return parsed.GetValue(sequences)
                ? await run.RunSequencesAsync(range, cancellationToken)
                : await run.RunAsync(range, parsed.GetValue(onlySide), cancellationToken);
        })
);

var root = new RootCommand("Measure fio, pgbench and memory on replicated and local volumes, on three servers")
{
    binary,
    image,
    existing,
    seconds,
    faults,
    sides,
};
root.SetAction(
    (parsed, cancellationToken) =>
        ExitCodeAsync(async () =>
        {
            if (EngineChoice.FindOnPath("fio") is null)
            {
                throw new LabException("fio is not installed: run 'apt-get install fio'");
            }

            await using var lab = await OpenAsync(parsed, cancellationToken);
            var storage = new StorageLab(lab, parsed.GetRequiredValue(image));
            await new SpeedRun(storage, parsed.GetValue(seconds)).RunAsync(cancellationToken);
            return true;
        })
);

// After Ctrl-C, removing the lab takes longer than the default allows.
return await root.Parse(args).InvokeAsync(new() { ProcessTerminationTimeout = TimeSpan.FromMinutes(2) });

async Task<BenchLab> OpenAsync(
    ParseResult parsed,
    CancellationToken cancellationToken,
    int workerCount = 0,
    params string[] flags
) =>
    parsed.GetValue(existing) is { } name
        ? BenchLab.Open(parsed.GetRequiredValue(binary), name)
        : await BenchLab.CreateAsync(parsed.GetRequiredValue(binary), workerCount, cancellationToken, flags);
