using Trireme.Simulation.Engine;
using Trireme.Simulation.Scenarios;
using Trireme.Simulation.Wires;

// Runs seeds and prints a line for each: SCENARIO SEED HASH ok|FAILED ...; eng/simulate says how it is called.
Runtime.Seize();
HttpWire.Prepare();
using var credentials = new Credentials();
var scenarios = ScenarioTable.Of(credentials);
var story = args.Contains("--story") ? Console.Out : null;
var orders = new List<(string[] Names, PlantedBug Planted, int First, int Count)>();
foreach (var words in args.Where(word => word != "--story").DefaultIfEmpty("all").Chunk(3))
{
    var (name, planted, first, count) = (words[0].Split('+', 2), PlantedBug.None, 1, words.Length == 1 ? 100 : 1);
    string[] names = name[0] == "all" ? [.. scenarios.Keys] : name[0].Split(',');
    if (!names.All(scenarios.ContainsKey)
        || (name.Length > 1 && !(Enum.TryParse(name[1], ignoreCase: true, out planted) && Enum.IsDefined(planted)))
        || (words.Length > 1 && !(int.TryParse(words[1], out first) && first >= 0))
        || (words.Length > 2 && !(int.TryParse(words[2], out count) && count > 0 && count <= int.MaxValue - first)))
    {
        Console.Error.WriteLine($"simulate: \"{string.Join(' ', words)}\" is not SCENARIO[+BUG] [FIRST] [COUNT]");
        Console.Error.WriteLine($"scenarios: all, {string.Join(", ", scenarios.Keys)}; bugs: {string.Join(", ", Enum.GetNames<PlantedBug>().Skip(1))}");
        return 2;
    }

    orders.Add((names, planted, first, count));
}

var (runs, failures, simulated) = (0, 0, TimeSpan.Zero);
foreach (var (names, planted, first, count) in orders)
{
    foreach (var (name, seed) in Enumerable.Range(first, count).SelectMany(seed => names.Select(name => (name, seed))))
    {
        // A planted bug needs to be found once.
        if (!Holds(name, planted, seed) && planted != PlantedBug.None)
        {
            break;
        }
    }
}

var used = Environment.CpuUsage.TotalTime;
Console.Error.WriteLine($"{runs} runs, {failures} failed; {simulated.TotalSeconds:F0} s simulated in {used.TotalSeconds:F0} s of processor time, {runs / used.TotalHours:F0} runs an hour");
return failures == 0 ? 0 : 1;

bool Holds(string name, PlantedBug planted, int seed)
{
    var world = new World(seed, planted, story);
    using var trace = world.Trace;
    world.Run(scenarios[name]);
    (runs, failures, simulated) = (runs + 1, failures + (world.Violation is null ? 0 : 1), simulated + world.Now);
    var outcome = world.Violation is null ? $"ok, {world.Steps} steps in {world.Now.TotalSeconds:F0} s" : $"FAILED at {world.Now.TotalSeconds:F6} s: {world.Violation.ReplaceLineEndings("\n  ")}";
    Console.WriteLine($"{name}{(planted == PlantedBug.None ? "" : $"+{planted}")} {seed} {trace.Hash} {outcome}");
    return world.Violation is null;
}
