using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Trireme.Simulation.Engine;
using Trireme.Storage;

namespace Trireme.Simulation.Wires;

/// <summary>The <see cref="Store"/> as an API server has it: over the network, with every failure that the contract allows.</summary>
internal sealed class StoreClient(Network network, Process client, Store store) : IRevisionedStore
{
    private readonly Line _line = new(network, client, Store.Machine);

    public ValueTask<GetResult> GetAsync(string key, Revision? at = null, CancellationToken cancellationToken = default) =>
        AskAsync(() => store.Disk.GetAsync(key, at).Result, cancellationToken);

    public ValueTask<ListResult> ListAsync(ListRequest request, CancellationToken cancellationToken = default) => AskAsync(() => store.Disk.ListAsync(request).Result, cancellationToken);

    public ValueTask<CommitResult> CommitAsync(Transaction transaction, CancellationToken cancellationToken = default) => AskAsync(() => store.Commit(transaction), cancellationToken);

    public async ValueTask CompactAsync(Revision revision, CancellationToken cancellationToken = default) => await AskAsync(() => store.Disk.CompactAsync(revision), cancellationToken);

    public ValueTask<Revision> CurrentRevisionAsync(CancellationToken cancellationToken = default) => AskAsync(() => store.Revision, cancellationToken);

    public async IAsyncEnumerable<WatchBatch> WatchAsync(string prefix, Revision after, [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        while (true)
        {
            if (await _line.ConnectAsync(cancellationToken) is { } connection)
            {
                var (batches, from) = (Channel.CreateUnbounded<WatchBatch>(), after);
                using var gone = connection.GoneAtClient.Register(() => batches.Writer.TryComplete());
                connection.ToServer(() => _ = SendAsync(prefix, from, connection, batches));
                await foreach (var batch in batches.Reader.ReadAllAsync(cancellationToken))
                {
                    after = batch.Revision;
                    yield return batch;
                }
            }

            await Task.Delay(network.World.Seconds(0.01, 0.5), client.Clock, cancellationToken);
            after = network.World.Planted == PlantedBug.WatchGap ? store.Revision : after;
        }
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    /// <summary>Runs in the store's process.</summary>
    private async Task SendAsync(string prefix, Revision after, Connection connection, ChannelWriter<WatchBatch> batches)
    {
        try
        {
            await foreach (var batch in store.Disk.WatchAsync(prefix, after, connection.GoneAtServer))
            {
                // The disk wakes those who waited for it in a former life too.
                if (connection.Server.IsDead)
                {
                    return;
                }

                connection.ToClient(() => batches.TryWrite(batch));
            }
        }
        catch (StoreCompactedException e) when (!connection.Server.IsDead)
        {
            connection.ToClient(() => batches.TryComplete(e));
        }
        catch (OperationCanceledException)
        {
            // The client is gone.
        }
    }

    private async ValueTask<T> AskAsync<T>(Func<T> question, CancellationToken cancellationToken)
    {
        try
        {
            return await _line.AskAsync(question, cancellationToken);
        }
        catch (Exception e) when (e is IOException or TimeoutException)
        {
            throw new StoreUnavailableException(e.Message, mayHaveApplied: e is TimeoutException);
        }
    }
}
