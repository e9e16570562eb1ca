using System.Runtime.CompilerServices;
using Trireme.Storage;
using Trireme.Storage.InMemory;

namespace Trireme.Chaos.Tests.Clients;

/// <summary>A store in memory into which a test plants faults and bugs.</summary>
internal sealed class TamperedStore : IRevisionedStore
{
    /// <summary>The store as it should be.</summary>
    public InMemoryStore True { get; } = new();

    public Func<Transaction, Task<CommitResult>>? Commit { get; set; }

    public Func<WatchBatch, Task<WatchBatch>>? Deliver { get; set; }

    public Func<Revision, Revision>? Newest { get; set; }

    public ValueTask<GetResult> GetAsync(string key, Revision? at = null, CancellationToken cancellationToken = default) => True.GetAsync(key, at, cancellationToken);

    public ValueTask<ListResult> ListAsync(ListRequest request, CancellationToken cancellationToken = default) => True.ListAsync(request, cancellationToken);

    public ValueTask<CommitResult> CommitAsync(Transaction transaction, CancellationToken cancellationToken = default) =>
        Commit is { } commit ? new(commit(transaction)) : True.CommitAsync(transaction, cancellationToken);

    public async IAsyncEnumerable<WatchBatch> WatchAsync(string prefix, Revision after, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var batch in True.WatchAsync(prefix, after, cancellationToken))
        {
            yield return Deliver is { } deliver ? await deliver(batch) : batch;
        }
    }

    public ValueTask CompactAsync(Revision revision, CancellationToken cancellationToken = default) => True.CompactAsync(revision, cancellationToken);

    public async ValueTask<Revision> CurrentRevisionAsync(CancellationToken cancellationToken = default)
    {
        var newest = await True.CurrentRevisionAsync(cancellationToken);
        return Newest?.Invoke(newest) ?? newest;
    }

    public ValueTask DisposeAsync() => True.DisposeAsync();
}
