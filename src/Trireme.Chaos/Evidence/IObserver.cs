namespace Trireme.Chaos.Evidence;

/// <summary>Uses the cluster while faults come and go, and says afterwards whether what it saw may be.</summary>
/// <remarks>What it makes in the run's namespace is removed with that; disposing removes what it made elsewhere.</remarks>
public interface IObserver : IAsyncDisposable
{
    /// <summary>Makes what it needs, while the cluster is whole, and returns when that is ready.</summary>
    Task PrepareAsync(CancellationToken cancellationToken);

    /// <summary>Works until it is told to stop, and then returns. No answer of the cluster makes it throw.</summary>
    Task RunAsync(CancellationToken stop);

    /// <summary>Takes a last look and judges. It does not wait for ever: the cluster may not have recovered.</summary>
    /// <param name="episodes">What was done to the cluster.</param>
    /// <param name="cancellationToken">Ends the work.</param>
    Task<Findings> ConcludeAsync(IReadOnlyList<Episode> episodes, CancellationToken cancellationToken);
}

/// <summary>What an observer knows of its run.</summary>
/// <param name="Entrances">The first is the one that users are given.</param>
/// <param name="Client">Knows all addresses and fails over: for preparing, looking on and cleaning up.</param>
/// <param name="Namespace">Made for this run, and empty.</param>
/// <param name="Clock">Dates everything.</param>
/// <param name="Seed">Of every choice that the observer makes.</param>
/// <param name="Folder">Where histories are kept; it exists.</param>
public sealed record Stage(IReadOnlyList<Entrance> Entrances, Client.IApiClient Client, string Namespace, RunClock Clock, int Seed, string Folder);
