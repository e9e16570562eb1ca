using System.Runtime.CompilerServices;
using Trireme.Storage;

namespace Trireme.Bench;

/// <summary>A store whose watch tells of changes that nobody wrote: faster than any store could take them.</summary>
internal sealed class ScriptedStore(IRevisionedStore inner) : IRevisionedStore
{
    /// <summary>Told in place of the next report of progress; nothing follows.</summary>
    public IAsyncEnumerable<WatchBatch>? Script { get; set; }

    public async IAsyncEnumerable<WatchBatch> WatchAsync(string prefix, Revision after, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var batch in inner.WatchAsync(prefix, after, cancellationToken).TakeWhile(_ => Script is null))
        {
            yield return batch;
        }

        await foreach (var batch in Script!)
        {
            yield return batch;
        }

        await Task.Delay(Timeout.Infinite, cancellationToken);
    }

    public ValueTask<GetResult> GetAsync(string key, Revision? at = null, CancellationToken cancellationToken = default) => inner.GetAsync(key, at, cancellationToken);

    public ValueTask<ListResult> ListAsync(ListRequest request, CancellationToken cancellationToken = default) => inner.ListAsync(request, cancellationToken);

    public ValueTask<CommitResult> CommitAsync(Transaction transaction, CancellationToken cancellationToken = default) => inner.CommitAsync(transaction, cancellationToken);

    public ValueTask CompactAsync(Revision revision, CancellationToken cancellationToken = default) => inner.CompactAsync(revision, cancellationToken);

    public ValueTask<Revision> CurrentRevisionAsync(CancellationToken cancellationToken = default) => inner.CurrentRevisionAsync(cancellationToken);

    public ValueTask DisposeAsync() => inner.DisposeAsync();
}
