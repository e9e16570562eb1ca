using System.Diagnostics;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Lab;
using Trireme.Lab.Cables;

namespace Trireme.Bench.Storage;

/// <summary>Fails the sides, their link and the witness, while clients write to PostgreSQL on RBD and on CephFS.</summary>
internal sealed partial class SideRun(StorageLab storage, SideNetwork network)
{
    private static readonly TimeSpan s_outageLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_stallLimit = TimeSpan.FromSeconds(10);

    // Longer than a side needs to fail over, so that what the fault does has shown.
    private static readonly TimeSpan s_faultDuration = TimeSpan.FromSeconds(20);

    private readonly BenchLab _lab = storage.Lab;
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly List<SideClients> _history = [];
    private readonly Database[] _databases =
    [
        new(storage.Lab, "on-rbd", ReplicatedStorage.StorageClass, 30541) { AvoidsOthers = false },
        new(storage.Lab, "on-cephfs", ReplicatedStorage.StorageClass, 30542) { AvoidsOthers = false, IsShared = true },
    ];

    private List<SideClients> _clients = [];
    private bool _hasMissed;

    /// <returns>Whether every time was within its limit.</returns>
    /// <exception cref="LabException">Data was lost, stale or written twice. The databases are kept.</exception>
    public Task<bool> RunAsync(IEnumerable<int> seeds, SideFault? only, CancellationToken cancellationToken)
    {
        var faults = Enum.GetValues<SideFault>();
        return RunEachAsync(
            ["Seed", "Fault", "Side", "Serves after: RBD, CephFS", "Stall at the return: RBD, CephFS"],
            seeds,
            (seed, token) => RunSeedAsync(seed, only ?? faults[(seed - 1) % faults.Length], token),
            cancellationToken
        );
    }

    private async Task<bool> RunEachAsync(
        string[] columns,
        IEnumerable<int> seeds,
        Func<int, CancellationToken, Task> run,
        CancellationToken cancellationToken
    )
    {
        await storage.PrepareAsync(cancellationToken);
        await Task.WhenAll(_databases.Select(database => database.DeployAsync(cancellationToken)));
        await network.SetAsync([], cancellationToken);
        await storage.AwaitHealthyAsync(cancellationToken);
        Console.WriteLine($"| {string.Join(" | ", columns)} |");
        Console.WriteLine($"|{string.Concat(columns.Select(_ => "---|"))}");
        foreach (var seed in seeds)
        {
            try
            {
                await run(seed, cancellationToken);
            }
            finally
            {
                await Task.WhenAll(_clients.Select(clients => clients.DisposeAsync().AsTask()));
            }

            _clients.ForEach(clients => clients.CheckSingleWriter());
            _clients = [];
            await VerifyAsync(cancellationToken);
        }

        // Caches could hide damage to the volume.
        await Task.WhenAll(_databases.Select(database => database.RestartAsync(cancellationToken)));
        await VerifyAsync(cancellationToken);
        Console.WriteLine($"All {_history.Sum(clients => clients.Commits.Count)} acknowledged transactions are stored");
        await Task.WhenAll(_databases.Select(database => database.DeleteAsync(wait: false, cancellationToken)));
        return !_hasMissed;
    }

    private async Task RunSeedAsync(int seed, SideFault fault, CancellationToken cancellationToken)
    {
        var random = new Random(seed);
        var victim = network.Sides[random.Next(2)];

        // The winner of a split is not known before, so each side gets a database, and they alternate.
        await ConnectAsync(
            index => IsSplit(fault) ? network.Sides[(seed + index) % 2] : victim,
            random.Next(10, 60),
            cancellationToken
        );
        Report($"seed {seed}: {fault} of {victim}");
        var outages = await InjectAsync(fault, victim, cancellationToken);
        var returned = _clock.Elapsed;
        await ApplyAsync(new([], [], []), cancellationToken);

        // One fault shows the hold to its end. Each further split would double it.
        if (IsSplit(fault) && fault != SideFault.LinkBreak)
        {
            await EndHoldAsync(cancellationToken);
        }

        await storage.AwaitHealthyAsync(cancellationToken);
        await AwaitServingAsync(_clock.Elapsed, cancellationToken);
        var stalls = _clients.ConvertAll(clients => clients.LongestGap(returned, _clock.Elapsed));
        Console.WriteLine($"| {seed} | {fault} | {victim} | {Seconds(outages)} | {Seconds(stalls)} |");
        Expect(outages.Max() <= s_outageLimit, $"seed {seed} served after {Seconds(outages)}");

        // There, the side that returns last is the only one that can serve.
        var mayStall = fault == SideFault.StaleReturn;
        Expect(mayStall || stalls.Max() <= s_stallLimit, $"seed {seed} stalled for {Seconds(stalls)}");
    }

    private static bool IsSplit(SideFault fault) =>
        fault
            is SideFault.LinkBreak
                or SideFault.OneWayBreak
                or SideFault.FlappingLink
                or SideFault.CephBlocked
                or SideFault.CephBlockedOneWay
                or SideFault.CephRejected
                or SideFault.CephReset
                or SideFault.AllReset
                or SideFault.OnlyCephPasses;

    /// <summary>Puts each database on a side, and waits until its clients have written.</summary>
    private async Task ConnectAsync(Func<int, string> sideOf, int commits, CancellationToken cancellationToken)
    {
        List<Pod> pods = [];
        foreach (var (index, database) in _databases.Index())
        {
            pods.Add(await PlaceAsync(database, sideOf(index), cancellationToken));
        }

        var servers = network.Sides.Select(side => network[side].First(machine => machine.Server).Name).ToList();
        _clients = [.. _databases.Zip(pods, (database, pod) => new SideClients(database, pod, servers, _clock))];
        _history.AddRange(_clients);
        await Task.WhenAll(_clients.Select(clients => clients.AwaitAllAsync(commits, cancellationToken)));
        Report($"pods on {string.Join(", ", pods.Select(pod => pod.Spec!.NodeName))}");
    }

    private async Task<Pod> PlaceAsync(Database database, string side, CancellationToken cancellationToken)
    {
        var pod = await database.AwaitPodAsync(cancellationToken);
        if (network[side].Any(machine => machine.Name == pod.Spec!.NodeName))
        {
            return pod;
        }

        string[] others = [.. _lab.Spec.Nodes.Except(network[side]).Select(machine => machine.Name)];
        await _lab.KubectlAsync(["cordon", .. others], null, cancellationToken);
        await database.RestartAsync(cancellationToken);
        pod = await database.AwaitPodAsync(cancellationToken);
        await _lab.KubectlAsync(["uncordon", .. others], null, cancellationToken);
        return pod;
    }

    /// <returns>For each database, the time until it served.</returns>
    private async Task<List<TimeSpan>> InjectAsync(SideFault fault, string victim, CancellationToken cancellationToken)
    {
        var other = network.Sides.Single(side => side != victim);
        var failures = _clients.Sum(clients => clients.Failures);
        var start = _clock.Elapsed;
        var link = Cut.BothWays(victim, other);
        var toWitness = Cut.BothWays(victim, SideNetwork.Witness);
        SideStep step = fault switch
        {
            SideFault.PowerCut or SideFault.StaleReturn => new([victim], [], []),
            SideFault.WitnessLoss => new([SideNetwork.Witness], [], []),
            SideFault.Isolation => new([], [], [.. link, .. toWitness, .. Cut.BothWays(victim, Way.Host)]),
            SideFault.WitnessLinkBreak => new([], [], toWitness),
            SideFault.OneWayBreak => new([], [], [new(victim, other)]),
            SideFault.CephBlocked => new([], [], Cut.BothWays(victim, other, Traffic.Ceph)),
            SideFault.CephBlockedOneWay => new([], [], [new(victim, other, Traffic.Ceph)]),
            SideFault.CephRejected => new([], [], Cut.BothWays(victim, other, Traffic.CephRejected)),
            SideFault.CephReset => new([], [], Cut.BothWays(victim, other, Traffic.CephReset)),
            SideFault.AllReset => new([], [], Cut.BothWays(victim, other, Traffic.AllReset)),
            SideFault.OnlyCephPasses => new([], [], Cut.BothWays(victim, other, Traffic.AllButCeph)),
            _ => new([], [], link),
        };
        await ApplyAsync(step, cancellationToken);
        await AwaitServingAsync(start + s_faultDuration - TimeSpan.FromSeconds(5), cancellationToken);
        var outages = _clients.ConvertAll(clients => clients.TimeToServe(start, _clock.Elapsed));
        Report($"serving after {Seconds(outages)}");
        if (fault != SideFault.WitnessLinkBreak)
        {
            await AwaitReportAsync("storage is degraded", r => r.State == StorageState.Degraded, cancellationToken);
        }

        switch (fault)
        {
            case SideFault.WitnessLoss or SideFault.WitnessLinkBreak:
                Expect(_clients.Sum(clients => clients.Failures) == failures, "requests failed without the witness");
                break;
            case SideFault.FlappingLink:
                await FlapAsync(link, cancellationToken);
                break;
            case var _ when IsSplit(fault):
                await FindWinnerAsync(cancellationToken);
                break;
            case SideFault.StaleReturn:
                await ReturnStaleAsync(victim, other, cancellationToken);
                break;
        }

        return outages;
    }

    private async Task FlapAsync(List<Cut> link, CancellationToken cancellationToken)
    {
        var (winner, start) = (await FindWinnerAsync(cancellationToken), _clock.Elapsed);
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(8));
        for (var change = 0; change < 6; change++)
        {
            await network.SetAsync(change % 2 == 0 ? [] : link, cancellationToken);
            await timer.WaitForNextTickAsync(cancellationToken);
        }

        var gaps = _clients.ConvertAll(clients => clients.LongestGap(start, _clock.Elapsed));
        Report($"longest pauses while the link flapped: {Seconds(gaps)}");
        Expect(gaps.Max() <= s_stallLimit, $"a flapping link stalled writes for {Seconds(gaps)}");
        Expect(await FindWinnerAsync(cancellationToken) == winner, "the winner changed while the link flapped");
    }

    private async Task ReturnStaleAsync(string stale, string current, CancellationToken cancellationToken)
    {
        await ApplyAsync(new([stale, current], [], []), cancellationToken);
        var off = _clock.Elapsed;
        await ApplyAsync(new([current], [], []), cancellationToken);
        await AwaitReportAsync(
            "storage says why it waits",
            report => report.State == StorageState.Unavailable && report.Problems.Contains(StorageReport.StaleProblem),
            cancellationToken
        );
        await Task.Delay(s_faultDuration, TimeProvider.System, cancellationToken);
        if (_clients.Exists(clients => clients.Commits.Exists(commit => commit.Sent > off)))
        {
            throw new LabException($"{stale} served stale data");
        }
    }

    /// <summary>Waits until the pods, the working disks and the virtual IP are all on one side, and names it.</summary>
    private async Task<string> FindWinnerAsync(CancellationToken cancellationToken)
    {
        List<string> sides = [];
        await Wait.UntilAsync(
            "pods, disks and the virtual IP are on one side",
            async () =>
            {
                var pods = await _lab.PodsAsync("bench=storage", cancellationToken);
                var disks = (await storage.ReadReportAsync(cancellationToken)).Disks.Where(disk => disk.Up);
                List<string> users = [.. pods.Select(pod => pod.Spec?.NodeName).OfType<string>()];
                users.AddRange(disks.Select(disk => disk.Node));
                var holders = await FindHoldersAsync(cancellationToken);
                sides =
                [
                    .. users.Concat(holders).Select(name => SideNetwork.SiteOf(_lab.Spec.Machine(name))).Distinct(),
                ];
                return sides.Count == 1 && holders.Count == 1;
            },
            cancellationToken
        );
        Report($"everything is on {sides[0]}");
        return sides[0];
    }

    private async Task<List<string>> FindHoldersAsync(CancellationToken cancellationToken)
    {
        List<string> holders = [];
        string[] command = ["ip", "address", "show", "dev", "eth0", "to", _lab.Spec.ApiAddress];
        foreach (var server in _lab.Spec.Machines.Where(machine => machine.Server))
        {
            if ((await _lab.Host.Machine(server.Name).RunAsync(command, cancellationToken)).Length > 0)
            {
                holders.Add(server.Name);
            }
        }

        return holders;
    }

    private Task AwaitServingAsync(TimeSpan since, CancellationToken cancellationToken) =>
        Task.WhenAll(_clients.Select(clients => clients.AwaitServingAsync(since, _clock, cancellationToken)));

    private Task AwaitReportAsync(string what, Func<StorageReport, bool> holds, CancellationToken cancellationToken) =>
        Wait.UntilAsync(what, async () => holds(await storage.ReadReportAsync(cancellationToken)), cancellationToken);

    private async Task VerifyAsync(CancellationToken cancellationToken)
    {
        foreach (var clients in _history.GroupBy(each => each.Database))
        {
            var query = $"select array(select id from {clients.Key.Table})";
            var stored = (Guid[])(await clients.Key.QueryAsync(query, cancellationToken))!;
            CommitChecks.AllStored(clients.Key.Name, [.. clients.SelectMany(each => each.Commits)], stored);
        }
    }

    private static string Seconds(IEnumerable<TimeSpan> times) =>
        string.Join(", ", times.Select(time => $"{time.TotalSeconds:0.0} s"));

    private void Expect(bool holds, string miss)
    {
        if (!holds)
        {
            Console.WriteLine($"MISSED: {miss}");
            _hasMissed = true;
        }
    }

    private void Report(string text) =>
        Console.Error.WriteLine($"{TimeProvider.System.GetLocalNow():HH:mm:ss}  {text}");
}
