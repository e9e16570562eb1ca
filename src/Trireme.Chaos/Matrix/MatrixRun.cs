using System.IO.Enumeration;
using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Chaos.Evidence;
using Trireme.Chaos.Faults;
using Trireme.Chaos.Faults.Situations;
using Trireme.Chaos.Observers;
using Trireme.Client;
using Trireme.Lab;

namespace Trireme.Chaos.Matrix;

/// <summary>Runs cells of the fault matrix one after another in a lab with replicated storage.</summary>
public sealed class MatrixRun
{
    // Above the longest time for which a node that relapsed keeps its taint.
    private static readonly TimeSpan s_restoreTimeout = TimeSpan.FromMinutes(6);
    private static readonly TimeSpan s_startTimeout = TimeSpan.FromMinutes(3);

    private readonly SituationContext _context;
    private readonly Action<string> _say;
    private readonly Shop _shop;
    private readonly AlertInbox _alerts;
    private readonly LabRecovery _recovery;
    private readonly List<Cell> _cells;
    private readonly HashSet<string> _lostWrites = [];

    public MatrixRun(LabHost lab, IApiClient client, string @namespace, TimeProvider time, Action<string> say)
    {
        _context = new(lab, client.Impatient(TimeSpan.FromSeconds(5)), @namespace, time);
        _say = say;
        _shop = new(_context);
        _alerts = new(_context);
        _recovery = new(_context, _alerts, say);
        _cells = [.. new CellTable(_context, _shop).Cells()];
    }

    /// <summary>The names of the cells that match a pattern with * wildcards.</summary>
    public IReadOnlyList<string> Find(string pattern) =>
        [.. _cells.Select(cell => cell.Name).Where(name => FileSystemName.MatchesSimpleExpression(pattern, name))];

    /// <summary>Runs the named cells in order, and updates the report in the folder after each.</summary>
    /// <exception cref="LabException">The lab is unsuitable or unhealthy, or the folder has a report.</exception>
    public async Task<MatrixReport> RunAsync(IReadOnlyList<string> names, string folder, CancellationToken stop)
    {
        await CheckRequirementsAsync(folder, stop);
        var cells = names.Select(name => _cells.Single(cell => cell.Name == name)).ToList();
        var report = new MatrixReport([], names, 0);
        var setup = NewStrike(_context.Servers[0]);
        try
        {
            await SetUpAsync(cells, setup, stop);
            foreach (var cell in cells)
            {
                var result = await RunCellAsync(cell, stop);
                _say(MatrixReport.Line(result));
                report = new([.. report.Cells, result], [.. report.NotRun.Skip(1)], _shop.Clients.AcknowledgedWrites);
                report.Write(folder);
                stop.ThrowIfCancellationRequested();
                var needsRestart = result.RestoredSeconds is null && report.NotRun.Count > 0;
                if (needsRestart && await Attempt.OfAsync(() => RestartAsync(stop)) is { } error)
                {
                    _say($"Stopping: {error}");
                    break;
                }
            }

            return report;
        }
        finally
        {
            if (await Attempt.OfAsync(setup.UndoAsync) is { } error)
            {
                _say($"Cleanup failed ({error}): delete the namespace {_context.Namespace} and unset notifyWebhook");
            }
        }
    }

    // One seed gives a fault the same strength in every run.
    private static Strike NewStrike(params IReadOnlyList<string> machines) => new(machines, new(), new Random(1));

    private async Task CheckRequirementsAsync(string folder, CancellationToken stop)
    {
        if (
            _context.Servers.Count < 3
            || await _context.Client.FindAsync<ConfigMap>("kube-system", ReplicatedStorage.SettingsConfigMap, stop)
                is null
        )
        {
            throw new LabException("the matrix needs three servers and replicated storage: run 'trireme up --storage'");
        }

        _alerts.RequireNoReceiver();
        if (File.Exists(Path.Combine(Directory.CreateDirectory(folder).FullName, MatrixReport.JsonFile)))
        {
            throw new LabException($"{folder} has the report of another run: use a different --report directory");
        }
    }

    private async Task SetUpAsync(List<Cell> cells, Strike setup, CancellationToken stop)
    {
        _say($"Preparing the lab, and starting the shop in the namespace {_context.Namespace}");
        foreach (var cell in cells)
        {
            await (cell.PrepareLabAsync?.Invoke(stop) ?? Task.CompletedTask);
        }

        await RequireHealthAsync(stop);
        await _context.CreateAsync(setup, new Namespace { Metadata = new() { Name = _context.Namespace } }, stop);
        await Task.WhenAll(_shop.DeployAsync(stop), _alerts.OpenAsync(setup, stop));
    }

    private async Task RequireHealthAsync(CancellationToken stop)
    {
        if (await _recovery.AwaitAsync(s_startTimeout, stop) is { } problems)
        {
            throw new LabException($"the lab is not healthy: {problems}");
        }
    }

    private async Task RestartAsync(CancellationToken stop)
    {
        _say("Restarting the lab's nodes, so that the next cell starts from a healthy cluster");
        await _context.PowerCycleAsync(NewStrike(_context.Nodes), stop);
        await RequireHealthAsync(stop);
    }

    private async Task<CellResult> RunCellAsync(Cell cell, CancellationToken stop)
    {
        var result = new CellResult(cell.Part, cell.Mode, cell.Description);
        var error = await Attempt.OfAsync(async () =>
        {
            var machine = await PrepareAsync(cell, stop);
            _say($"  {cell.Name} on {machine}: {cell.Description}");
            result = await ObserveAsync(cell, machine, stop);
            stop.ThrowIfCancellationRequested();

            var sinceUndo = new RunClock(_context.Time);
            if (cell.Part is "osd" or "disk")
            {
                // The supervisor of a machine that has just booted does not answer yet, and starts them anyway.
                await Attempt.OfAsync(() => _recovery.StartOsdsAsync(machine, stop));
            }

            result = await _recovery.AwaitAsync(s_restoreTimeout, stop) is { } left
                ? result.Fail($"not undone after the fault: {left}")
                : result with
                {
                    RestoredSeconds = Math.Round(sinceUndo.Now, 1),
                };
            await AwaitServiceAsync(cell, stop);
            await CheckWritesAsync(stop);
        });
        return result.Fail(error is not null && stop.IsCancellationRequested ? CellResult.Interrupted : error);
    }

    private async Task<string> PrepareAsync(Cell cell, CancellationToken stop)
    {
        await _shop.ArrangeAsync(stop);
        await _recovery.ForgetEvacuationsAsync(stop);
        var machine = await (cell.AimAsync?.Invoke(stop) ?? _shop.NodeOfAsync(ShopClients.Database, stop));
        await AwaitServiceAsync(cell, stop);
        await RequireHealthAsync(stop);
        await _recovery.ForgetSuspensionsAsync(stop);
        return machine;
    }

    private async Task<CellResult> ObserveAsync(Cell cell, string machine, CancellationToken stop)
    {
        var clock = new RunClock(_context.Time);
        var clients = CreateClients(cell, _context.Nodes.Except([machine]), clock);
        var log = new SignalLog(_context.Client, clock);
        using var end = new CancellationTokenSource();
        var watching = Task.WhenAll([log.RunAsync(end.Token), .. clients.Values.Select(c => c.RunAsync(end.Token))]);
        try
        {
            var result = await CellTrial.RunAsync(cell, NewStrike(machine), Decide, _context.Time, stop);
            await Attempt.OfAsync(() => log.ReadEventsAsync("type=Warning", stop));
            return result with { Signals = Signals() };
        }
        finally
        {
            await end.CancelAsync();
            await watching;
        }

        List<Signal> Signals() => [.. log.Signals.Concat(_alerts.Since(clock.Began)).OrderBy(signal => signal.Seconds)];

        CellResult? Decide()
        {
            var now = clock.Now;
            var samples = clients.ToDictionary(client => client.Key, client => client.Value.Answers.Samples);
            return CellJudge.Decide(cell, machine, samples, Signals(), now);
        }
    }

    private Dictionary<string, Prober> CreateClients(Cell cell, IEnumerable<string> nodes, RunClock clock) =>
        ShopClients
            .Usual.Union(cell.Clients)
            .ToDictionary(name => name, name => _shop.Clients.Create(name, [.. nodes.Select(AddressOf)], clock));

    private IPAddress AddressOf(string machine) => IPAddress.Parse(_context.Lab.Spec.Machine(machine).Address);

    private async Task AwaitServiceAsync(Cell cell, CancellationToken stop)
    {
        foreach (var (name, client) in CreateClients(cell, _context.Nodes, new RunClock(_context.Time)))
        {
            var requests = Enumerable.Range(0, 3 * _context.Nodes.Count);
            await _context.AwaitAsync(
                $"the {name} client is served without a fault",
                async () => (await Task.WhenAll(requests.Select(_ => client.AnswersAsync()))).All(served => served),
                stop
            );
        }
    }

    private async Task CheckWritesAsync(CancellationToken stop)
    {
        List<string> lost = [];
        await _context.RetryAsync(
            "the orders are read back",
            async () => lost = await _shop.Clients.FindLostAsync(AddressOf(_context.Nodes[0]), stop),
            stop
        );
        if (lost.FindAll(_lostWrites.Add) is [var first, ..] newlyLost)
        {
            throw new WrongResultException($"{newlyLost.Count} acknowledged writes are lost, such as order {first}");
        }
    }
}
