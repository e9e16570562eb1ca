using Trireme.Chaos.Evidence;
using Trireme.Client;
using Trireme.Cluster.Reporting;

namespace Trireme.Chaos.Running;

/// <summary>The cluster that a run breaks.</summary>
/// <param name="Name">For people.</param>
/// <param name="Entrances">The first is the one that users are given.</param>
/// <param name="Client">Knows all addresses, and fails over.</param>
/// <param name="StatusAsync">Says how it is; it answers whatever is broken.</param>
public sealed record Subject(string Name, IReadOnlyList<Entrance> Entrances, IApiClient Client, Func<CancellationToken, Task<ClusterStatus>> StatusAsync)
{
    /// <summary>Finds the machine that answers at the virtual address; null when that cannot be known.</summary>
    public Func<CancellationToken, Task<string?>> HolderAsync { get; init; } = _ => Task.FromResult<string?>(null);

    /// <summary>Names what is well and of which the status says nothing, such as <c>proxy on server-1</c>; what cannot be asked is left out.</summary>
    public Func<CancellationToken, Task<IReadOnlyList<string>>> PartsAsync { get; init; } = _ => Task.FromResult<IReadOnlyList<string>>([]);

    /// <summary>Says what is wrong however long it has been so, and of which the status says nothing.</summary>
    public Func<CancellationToken, Task<IEnumerable<string>>> AilmentsAsync { get; init; } = _ => Task.FromResult<IEnumerable<string>>([]);
}
