using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>The known damage of one series or snapshot: <c>damage/NAME.damage</c>.</summary>
/// <param name="Reason">The first finding.</param>
/// <param name="Copies">The copies that cannot be restored. Null for a snapshot, and if any of them may be affected.</param>
/// <param name="Chunks">The IDs of the damaged chunks.</param>
/// <param name="NeedsRepair">Whether the next backup must read the chunks that it shares with older ones.</param>
internal sealed record Damage(
    string Reason,
    IReadOnlyList<string>? Copies,
    IReadOnlyList<string> Chunks,
    bool NeedsRepair
)
{
    public static Damage None { get; } = new("", [], [], false);

    public bool Affects(BackupName copy) => Copies?.Contains(copy.ToString()) != false;

    public bool IsEmpty() => this is { Copies: [], Chunks: [], NeedsRepair: false };
}

/// <summary>Keeps the known damage beside the backups, where a restore without the cluster finds it too.</summary>
internal sealed class DamageRecords(BackupRepository repository)
{
    /// <summary>By the name of the series or backup.</summary>
    public async Task<Dictionary<string, Damage>> ListAsync(string prefix, CancellationToken cancellationToken)
    {
        var records = new Dictionary<string, Damage>();
        foreach (var name in (await repository.DamageFiles.ListAsync(prefix, cancellationToken)).Keys)
        {
            try
            {
                records[name] = await repository.DamageFiles.ReadJsonAsync(
                    name,
                    RecordJson.Default.Damage,
                    cancellationToken
                );
            }
            catch (BackupException error)
            {
                records[name] = new(
                    $"Damage was recorded, but the record cannot be read: {error.Message}",
                    null,
                    [],
                    true
                );
            }
        }

        return records.Where(record => !record.Value.IsEmpty()).ToDictionary();
    }

    public async Task<Damage?> FindAsync(string name, CancellationToken cancellationToken) =>
        (await ListAsync(name, cancellationToken)).GetValueOrDefault(name);

    public async Task WriteAsync(string name, Damage damage, CancellationToken cancellationToken)
    {
        // An empty record is written too, because a restore from a locked bucket also sees deleted files.
        var json = System.Text.Json.JsonSerializer.SerializeToUtf8Bytes(damage, RecordJson.Default.Damage);
        using var scratch = new MemoryStream();
        await repository.DamageFiles.WriteAsync(name, json, scratch, cancellationToken);
        try
        {
            await (damage.IsEmpty() ? repository.DamageFiles.DeleteAsync(name, cancellationToken) : Task.CompletedTask);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            // The empty record says the same.
        }
    }

    /// <summary>Records a finding, and then works out which copies of its series it affects.</summary>
    /// <param name="finding">The damage.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <param name="needsRepair">False for an old copy's index, which says nothing about the data of the last one.</param>
    public async Task AddAsync(BackupException finding, CancellationToken cancellationToken, bool needsRepair = true)
    {
        var known = await FindAsync(finding.Series!, cancellationToken) ?? Damage.None;
        var damage = new Damage(
            finding.Message,
            null,
            [.. known.Chunks.Union(finding.Chunks)],
            needsRepair || known.NeedsRepair
        );
        await WriteAsync(finding.Series!, damage, cancellationToken);
        await SurveyAsync(finding.Series!, damage, cancellationToken);
    }

    /// <summary>Reads the doubtful chunks again, and records the copies that need one that is still bad.</summary>
    public async Task SurveyAsync(string series, Damage known, CancellationToken cancellationToken)
    {
        // In this order, the chunks of a copy that is committed meanwhile are listed.
        var backups = await repository.ListAsync(series, cancellationToken);
        using var chunks = await repository.OpenChunksAsync(series, cancellationToken);
        var bad = await chunks.FindDamageAsync(
            known.Chunks.Where(id => chunks.SizeOf(id) is not null),
            cancellationToken
        );
        var (read, copies, reason) = (known.Chunks.ToHashSet(), new List<string>(), bad.Values.FirstOrDefault());
        foreach (var backup in backups)
        {
            if (await FindProblemAsync(backup) is { } problem)
            {
                copies.Add(backup.Name.ToString());
                reason ??= problem.Message;
            }
        }

        var damage = new Damage(
            reason ?? known.Reason,
            copies,
            [.. bad.Keys.Where(id => chunks.SizeOf(id) is not null)],
            known.NeedsRepair
        );
        await WriteAsync(series, damage, cancellationToken);

        async Task<BackupException?> FindProblemAsync(StoredBackup backup)
        {
            try
            {
                var needed = await chunks.ChunksOfAsync(backup.RequireManifest().Layers, cancellationToken);
                var doubtful = needed
                    .Where(chunk =>
                        chunks.SizeOf(chunk.Id) is null
                        || (chunks.SizeOf(chunk.Id) != chunk.Bytes && read.Add(chunk.Id))
                    )
                    .Select(chunk => chunk.Id);
                foreach (var (id, problem) in await chunks.FindDamageAsync([.. doubtful], cancellationToken))
                {
                    bad[id] = problem;
                }

                return needed
                    .Where(chunk => bad.ContainsKey(chunk.Id))
                    .Select(chunk => new BackupException(bad[chunk.Id]))
                    .FirstOrDefault();
            }
            catch (BackupException error)
            {
                // What cannot be read now keeps its verdict.
                return error.IsDamage || known.Affects(backup.Name) ? error : null;
            }
        }
    }
}
