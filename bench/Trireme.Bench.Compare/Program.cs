using System.CommandLine;
using Trireme.Bench.Compare;
using static Trireme.Bench.BenchCommand;

var binary = new Option<FileInfo>("--binary")
{
    Description = "Binary to measure; bench/compare passes this checkout's",
    Required = true,
}.AcceptExistingOnly();
var etcd = new Option<FileInfo>("--etcd")
{
    Description = "etcd for all systems; bench/compare passes the installed engine",
    Required = true,
}.AcceptExistingOnly();
var peer = new Option<DirectoryInfo>("--peer")
{
    Description = "Directory with Kubernetes' servers; bench/compare installs conda-forge's unless --baseline is given",
}.AcceptExistingOnly();
var baseline = new Option<FileInfo>("--baseline")
{
    Description = "Another Trireme binary to compare with",
}.AcceptExistingOnly();
var rounds = Count("--rounds", "Runs of each system, work and etcd size", 5);
var sizes = new Option<int[]>("--members")
{
    Description = "Sizes of etcd",
    DefaultValueFactory = _ => [1, 3],
}.AcceptOnlyFromAmong("1", "3", "5");
var works = new Option<Work[]>("--work")
{
    Description = "What to measure",
    DefaultValueFactory = _ => Enum.GetValues<Work>(),
};

var root = new RootCommand("Compare Trireme's control plane with Kubernetes' on the same etcd")
{
    binary,
    etcd,
    peer,
    baseline,
    rounds,
    sizes,
    works,
};
root.SetAction((parsed, cancellationToken) => ExitCodeAsync(() => CompareAsync(parsed, cancellationToken)));
return await root.Parse(args).InvokeAsync(new() { ProcessTerminationTimeout = TimeSpan.FromSeconds(30) });

async Task<bool> CompareAsync(ParseResult parsed, CancellationToken cancellationToken)
{
    List<Contender> contenders = [new("Trireme", parsed.GetRequiredValue(binary))];
    if (parsed.GetValue(peer) is { } kubernetes)
    {
        contenders.Add(new("Kubernetes", kubernetes));
    }

    if (parsed.GetValue(baseline) is { } other)
    {
        contenders.Add(new("Baseline", other));
    }

    var comparison = new Comparison(parsed.GetRequiredValue(etcd), contenders);
    var plan =
        from round in Enumerable.Range(1, parsed.GetValue(rounds))
        from members in parsed.GetRequiredValue(sizes)
        from work in parsed.GetRequiredValue(works)
        select (round, members, work);
    try
    {
        foreach (var (round, members, work) in plan)
        {
            Console.Error.WriteLine($"Round {round}: {work}, etcd members: {members}");
            await comparison.RunRoundAsync(work, members, cancellationToken);
        }
    }
    finally
    {
        // An interrupted series still has results.
        Console.WriteLine(string.Join('\n', Report.Lines(comparison.Samples)));
    }

    return true;
}
