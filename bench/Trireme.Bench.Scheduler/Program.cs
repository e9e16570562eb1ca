using System.Diagnostics;
using System.Globalization;
using Trireme.Bench.Macro;
using Trireme.Bench.Scheduler;

const string Usage = """
    usage: Trireme.Bench.Scheduler alone [OPTIONS]             the scheduler of this checkout without an API
           Trireme.Bench.Scheduler own KUBECONFIG [OPTIONS]    the same through an API server that has neither controllers nor a scheduler
           Trireme.Bench.Scheduler any KUBECONFIG [OPTIONS]    the scheduler that such a server has, Kubernetes' too
      --shapes A,B                which; by default all
      --nodes N                   5000; the numbers of pods are in proportion
      --percent N                 of the pods that are measured, for a short run
      --processes NAME=ID,...     whose processor time is reported too
    """;

string? Option(string name) => Array.IndexOf(args, name) is >= 0 and var at ? args.ElementAtOrDefault(at + 1) : null;

static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

var shapes = new Shapes(Number(Option("--nodes") ?? "5000"), Number(Option("--percent") ?? "100"));
var names = Option("--shapes")?.Split(',') ?? [.. shapes.All.Select(s => s.Name)];
var known = names.All(name => shapes.All.Any(s => s.Name == name));

// Few pods come first, and are not reported: they pay for compiling and for connections.
var few = new Shapes(nodes: 100, percent: 100);
switch (args)
{
    case [SchedulerProcess.Verb, var kubeconfig]:
        await SchedulerProcess.ServeAsync(kubeconfig);
        return 0;

    case ["alone", ..] when known:
        foreach (var name in names.Where(name => shapes.All.Single(s => s.Name == name).Beside is null))
        {
            await Alone.RunAsync(few, few.All.Single(s => s.Name == name), TextWriter.Null);
            await Alone.RunAsync(shapes, shapes.All.Single(s => s.Name == name), Console.Out);
        }

        return 0;

    case ["own" or "any", var kubeconfig, ..] when known:
        await ThroughApiAsync(kubeconfig);
        return 0;

    default:
        Console.Error.WriteLine($"{Usage}\nshapes: {string.Join(' ', shapes.All.Select(s => s.Name))}");
        return 2;
}

async Task ThroughApiAsync(string kubeconfig)
{
    using var cluster = new ClusterUnderTest(kubeconfig);
    using var own = args[0] == "own" ? new SchedulerProcess(kubeconfig) : null;
    List<(string, Process)> processes = own is null ? [] : [("scheduler", own.Process)];
    processes.AddRange((Option("--processes")?.Split(',') ?? []).Select(p => p.Split('=')).Select(p => (p[0], Process.GetProcessById(Number(p[1])))));
    processes.Add(("client", Process.GetCurrentProcess()));

    var api = new ThroughApi(cluster, own, processes);
    await api.PrepareAsync(shapes);
    await api.RunAsync(few, few.All.First(), TextWriter.Null);
    foreach (var name in names)
    {
        await api.RunAsync(shapes, shapes.All.Single(s => s.Name == name), Console.Out);
    }
}
