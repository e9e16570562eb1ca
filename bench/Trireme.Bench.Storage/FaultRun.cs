using System.Diagnostics;
using Trireme.Api.Volumes;
using Trireme.Lab;

namespace Trireme.Bench.Storage;

/// <summary>Fails the machine of one of two databases, again and again, while clients write to both.</summary>
internal sealed class FaultRun(StorageLab storage)
{
    private static readonly TimeSpan s_promisedFailover = TimeSpan.FromSeconds(45);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly List<(Database Database, Writer Writer)> _writers = [];
    private readonly Database[] _databases =
    [
        new(storage.Lab, "bench-a", ReplicatedStorage.StorageClass, 30541),
        new(storage.Lab, "bench-b", ReplicatedStorage.StorageClass, 30542),
    ];

    /// <returns>Whether each failover took no longer than promised.</returns>
    /// <exception cref="LabException">A check failed. The databases are kept for inspection.</exception>
    public async Task<bool> RunAsync(IEnumerable<Scenario> scenarios, CancellationToken cancellationToken)
    {
        await storage.PrepareAsync(cancellationToken);
        Report("storage is ready");
        await Task.WhenAll(_databases.Select(database => database.DeployAsync(cancellationToken)));
        List<Result> results = [];
        try
        {
            foreach (var scenario in scenarios)
            {
                results.Add(await InjectAsync(scenario, cancellationToken));
                if (IsSlow(results[^1]))
                {
                    Console.WriteLine($"MISSED: {results[^1].Fault} took {results[^1].Outage.TotalSeconds:0.0} s");
                }

                await VerifyAsync(cancellationToken);
                Report($"seed {scenario.Seed} passed: {Row([results[^1]])}");
            }
        }
        finally
        {
            Console.WriteLine("| Fault | Runs | Time to writes, median (max) | Bystander's stall, median (max) |");
            Console.WriteLine("|---|---|---|---|");
            foreach (var group in results.GroupBy(result => result.Fault))
            {
                Console.WriteLine(Row([.. group]));
            }
        }

        // Caches could hide damage to the volume.
        await Task.WhenAll(_databases.Select(database => database.RestartAsync(cancellationToken)));
        await VerifyAsync(cancellationToken);
        Report("the databases have restarted");
        Console.WriteLine(
            $"All {_writers.Sum(each => each.Writer.Commits.Count)} acknowledged transactions are stored"
        );
        await Task.WhenAll(_databases.Select(database => database.DeleteAsync(wait: false, cancellationToken)));
        return !results.Exists(IsSlow);
    }

    private static bool IsSlow(Result result) => result.Fault != Fault.AllOff && result.Outage > s_promisedFailover;

    private async Task<Result> InjectAsync(Scenario scenario, CancellationToken cancellationToken)
    {
        var (victim, bystander) = (_databases[scenario.Victim], _databases[1 - scenario.Victim]);
        var victimPod = await victim.AwaitPodAsync(cancellationToken);
        var bystanderPod = await bystander.AwaitPodAsync(cancellationToken);
        var node = victimPod.Spec!.NodeName!;
        await using var toService = new Writer(
            victim.ConnectThrough(bystanderPod.Spec!.NodeName!),
            victim.Table,
            _clock
        );
        await using var toOldPod = new Writer(Database.ConnectTo(victimPod), victim.Table, _clock);
        await using var toBystander = new Writer(Database.ConnectTo(bystanderPod), bystander.Table, _clock);
        _writers.AddRange([(victim, toService), (victim, toOldPod), (bystander, toBystander)]);
        await Task.WhenAll(
            _writers.TakeLast(3).Select(each => each.Writer.AwaitMoreAsync(scenario.Commits, cancellationToken))
        );

        Report($"seed {scenario.Seed}: {scenario.Fault} of {node}, which runs {victim.Name}");
        var oldServer = toOldPod.Commits.Last().Server;
        var start = _clock.Elapsed;
        try
        {
            await storage.InjectAsync(scenario.Fault, node, cancellationToken);
            var injected = _clock.Elapsed;
            await Wait.UntilAsync(
                $"{victim.Name} takes writes again",
                () => Task.FromResult(Takeover() is not null),
                cancellationToken
            );
            await toService.AwaitMoreAsync(20, cancellationToken);
            CheckSingleWriter();
            if (scenario.Fault == Fault.Partition && !OldCommits().Any(commit => commit.Sent > injected))
            {
                throw new LabException("the old writer committed nothing in the partition, so fencing was not tested");
            }

            Report($"{victim.Name} takes writes again");
        }
        finally
        {
            await storage.RepairAsync(scenario.Fault, node, CancellationToken.None);
        }

        await storage.AwaitHealthyAsync(cancellationToken);
        await toService.AwaitMoreAsync(1, cancellationToken);
        CheckSingleWriter();
        var result = new Result(scenario.Fault, Takeover()!.Acknowledged - start, null);
        if (scenario.Fault == Fault.AllOff)
        {
            return result;
        }

        await toBystander.AwaitMoreAsync(1, cancellationToken);
        return result with { Stall = toBystander.LongestGap };

        Commit? Takeover() => toService.Commits.FirstOrDefault(commit => commit.Server != oldServer);

        IEnumerable<Commit> OldCommits() => toOldPod.Commits.Where(commit => commit.Server == oldServer);

        void CheckSingleWriter() => CommitChecks.SingleWriter(node, OldCommits(), Takeover()!);
    }

    private async Task VerifyAsync(CancellationToken cancellationToken)
    {
        foreach (var writers in _writers.GroupBy(each => each.Database, each => each.Writer))
        {
            var stored = await writers.Key.QueryAsync(
                $"select array(select id from {writers.Key.Table})",
                cancellationToken
            );
            var acknowledged = writers.SelectMany(writer => writer.Commits).ToList();
            CommitChecks.AllStored(writers.Key.Name, acknowledged, (Guid[])stored!);
        }
    }

    private void Report(string text) => Console.Error.WriteLine($"{_clock.Elapsed.TotalSeconds, 6:0} s  {text}");

    private static string Row(List<Result> results)
    {
        return $"| {results[0].Fault} | {results.Count} | {Cell(each => each.Outage)} | {Cell(each => each.Stall)} |";

        string Cell(Func<Result, TimeSpan?> select)
        {
            var seconds = results.Select(select).OfType<TimeSpan>().Select(time => time.TotalSeconds).Order().ToList();
            return seconds.Count == 0 ? "-" : $"{seconds[seconds.Count / 2]:0.0} s ({seconds[^1]:0.0} s)";
        }
    }

    private sealed record Result(Fault Fault, TimeSpan Outage, TimeSpan? Stall);
}
