using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Reads every copy that a restore of a backup would use.</summary>
/// <param name="client">The API.</param>
/// <param name="context">The server.</param>
/// <param name="repository">The target.</param>
/// <param name="policy">Null unless that is the cluster's target.</param>
public sealed class BackupVerifier(
    IApiClient client,
    BackupContext context,
    BackupRepository repository,
    BackupPolicy? policy
)
{
    /// <summary>Whether each copy is restored into scratch space, and not only read.</summary>
    public bool IsDrill { get; init; }

    /// <summary>Returns how many of the volumes cannot be restored as of the backup's time.</summary>
    /// <param name="catalog">What the target holds.</param>
    /// <param name="copies">Finds the backup's copies.</param>
    /// <param name="volumes">The claims that it should have, each with its PersistentVolume.</param>
    /// <param name="isLatest">Whether its drills are recorded for the volumes.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    public async Task<int> VerifyAsync(
        BackupCatalog catalog,
        CopyFinder copies,
        IEnumerable<(string Claim, string Volume)> volumes,
        bool isLatest,
        CancellationToken cancellationToken
    )
    {
        var failed = 0;
        foreach (var (claim, volume) in volumes)
        {
            try
            {
                failed += await VerifyAsync(
                    catalog,
                    claim,
                    volume,
                    await copies.ChooseAsync(volume, cancellationToken),
                    isLatest,
                    cancellationToken
                )
                    ? 0
                    : 1;
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                context.Warn($"{claim}: {error.Message}");
                failed++;
            }
        }

        return failed;
    }

    private async Task<bool> VerifyAsync(
        BackupCatalog catalog,
        string claim,
        string volume,
        CopyChoice choice,
        bool isLatest,
        CancellationToken cancellationToken
    )
    {
        var damage = new DamageReporter(
            context,
            repository,
            policy?.Target is null ? null : new(client, context, repository, policy)
        );
        var newest = choice.Newer.Count > 0 ? choice.Newer[0] : choice.Own;
        var ofSet = choice.IsRecorded ? choice.Own : null;
        var read = new HashSet<string>();
        foreach (var name in new[] { newest, ofSet }.OfType<BackupName>().Distinct())
        {
            if (!catalog.Copies[name.Series].Contains(name))
            {
                await damage.RefreshAsync(cancellationToken);
                throw new BackupException($"its copy {name} is missing");
            }

            if (IsDrill && name == newest)
            {
                if (
                    !await new VolumeDrill(client, context, repository, policy).TryRunAsync(
                        volume,
                        name,
                        isLatest && policy is not null,
                        cancellationToken
                    )
                )
                {
                    return false;
                }

                continue;
            }

            var backup = await repository.ReadAsync(name, cancellationToken);
            await damage.VerifyAsync(backup, cancellationToken, chunk => read.Add(chunk.Id));
            context.Report($"{name} of {claim} is intact{(backup.Manifest?.Warning is { } doubt ? $". {doubt}" : "")}");
        }

        var isAsPromised = choice.IsAsPromised || choice.Newer.Count > 0;
        return isAsPromised ? true : throw new BackupException(choice.Note ?? "it has no backup");
    }
}
