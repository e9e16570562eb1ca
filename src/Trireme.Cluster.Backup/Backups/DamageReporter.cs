using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Records the damage that a check, drill or restore has met, so that nothing counts on that backup.</summary>
/// <param name="context">The server.</param>
/// <param name="repository">Where it was found.</param>
/// <param name="ledger">Null unless that is the cluster's target.</param>
public sealed class DamageReporter(BackupContext context, BackupRepository repository, BackupLedger? ledger)
{
    /// <summary>Runs something that reads a copy, and records the damage that makes it fail.</summary>
    public async Task<T> WatchAsync<T>(Func<Task<T>> read, CancellationToken cancellationToken)
    {
        try
        {
            return await read();
        }
        catch (BackupException error) when (error is { IsDamage: true, Series: not null })
        {
            await RecordAsync(() => repository.Damage.AddAsync(error, cancellationToken), cancellationToken);
            throw;
        }
    }

    /// <summary>Reads all data of a copy. If it is intact after all, it counts again.</summary>
    /// <param name="backup">The copy.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <param name="isRead">See <see cref="BackupRepository.VerifyAsync"/>.</param>
    public Task VerifyAsync(
        StoredBackup backup,
        CancellationToken cancellationToken,
        Func<BackupChunk, bool>? isRead = null
    ) =>
        WatchAsync(
            async () =>
            {
                await repository.VerifyAsync(backup, cancellationToken, isRead);
                if (
                    await repository.Damage.FindAsync(backup.Name.Series, cancellationToken) is { } known
                    && known.Affects(backup.Name)
                )
                {
                    await RecordAsync(
                        () => repository.Damage.SurveyAsync(backup.Name.Series, known, cancellationToken),
                        cancellationToken
                    );
                }

                return true;
            },
            cancellationToken
        );

    /// <param name="backup">A backup or its snapshot.</param>
    /// <param name="reason">Null if the snapshot is intact after all.</param>
    /// <param name="cancellationToken">Stops writing.</param>
    public Task RecordSnapshotAsync(string backup, string? reason, CancellationToken cancellationToken) =>
        RecordAsync(
            () =>
                repository.Damage.WriteAsync(
                    BackupCatalog.NameOf(backup),
                    reason is null ? Damage.None : new(reason, null, [], false),
                    cancellationToken
                ),
            cancellationToken
        );

    /// <summary>For a copy that is gone, which the listing itself shows.</summary>
    public Task RefreshAsync(CancellationToken cancellationToken) =>
        RecordAsync(() => Task.CompletedTask, cancellationToken);

    // The finding itself matters more than a failure to record it, as with credentials that may only read.
    private async Task RecordAsync(Func<Task> write, CancellationToken cancellationToken)
    {
        if (ledger is null)
        {
            await TryAsync(write);
        }
        else if (await TryAsync(() => ledger.CheckTargetAsync(cancellationToken)))
        {
            await TryAsync(write);
            await TryAsync(() => ledger.ReconcileAsync(cancellationToken));
        }
    }

    private async Task<bool> TryAsync(Func<Task> step)
    {
        try
        {
            await step();
            return true;
        }
        catch (Exception error) when (error is ApiException or ApiUnavailableException || ExpectedFailure.Is(error))
        {
            context.Warn($"The result of the check was not recorded: {error.Message}");
            return false;
        }
    }
}
