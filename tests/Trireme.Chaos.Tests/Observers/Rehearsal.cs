using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Chaos.Evidence;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.Controllers;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Chaos.Tests.Observers;

/// <summary>A stage on the real API in this process, with whatever runs against it.</summary>
internal sealed class Rehearsal : IAsyncDisposable
{
    public const string Namespace = "run";

    private readonly TempDirectory _folder = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _running = [];

    public Rehearsal() => Stage = new Stage([], Api, Namespace, new RunClock(TimeProvider.System), 1, _folder[""]);

    public TestApi Api { get; } = new(null, Namespace);

    public Stage Stage { get; }

    public static Episode Episode(Harm harm, string machine, double began, double? whole) => new("fault", [machine], harm, began, began, whole, 90, []);

    public static Task ControllersAsync(IApiClient client, LeaderElectionOptions? election, CancellationToken stop)
    {
        var options = new ControllerManagerOptions { Controllers = ["deployment", "replicaset"], HealthPort = null, LeaderElect = election is not null };
        return ControllerManager.RunAsync(options with { Election = election ?? options.Election }, client, NullLoggerFactory.Instance, TimeProvider.System, stop);
    }

    /// <summary>Asks an observer for its only invariant, while it runs, until that is as awaited.</summary>
    public static async Task<Invariant> UntilAsync(IObserver observer, Func<Invariant, bool> awaited, string what)
    {
        Invariant? invariant = null;
        await Eventually.HoldsAsync(async () => awaited(invariant = (await observer.ConcludeAsync([], CancellationToken.None)).Invariants.Single()), what);
        return invariant!;
    }

    public void Run(Func<CancellationToken, Task> loop) => _running.Add(Task.Run(() => loop(_stop.Token), CancellationToken.None));

    public async Task<IObserver> StartAsync(IObserver observer)
    {
        await observer.PrepareAsync(_stop.Token);
        Run(observer.RunAsync);
        return observer;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running);
        await Api.DisposeAsync();
        _stop.Dispose();
        _folder.Dispose();
    }
}
