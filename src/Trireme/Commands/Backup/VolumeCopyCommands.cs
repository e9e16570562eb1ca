using System.CommandLine;
using System.Text.Json.Nodes;
using Spectre.Console;
using Trireme.Client;
using Trireme.Cluster;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Backup;

/// <summary>What <c>trireme backup</c> and the older <c>trireme storage backup</c> do with single copies of volumes.</summary>
internal static class VolumeCopyCommands
{
    public static List<ClaimedVolume> Choose(List<ClaimedVolume> all, List<NamespacedName> names) =>
        names.ConvertAll(name =>
            all.Find(claimed => claimed.Name == name)
            ?? throw new BackupException($"There is no claim {name} with a local or replicated volume")
        );

    public static async Task<ExitCode> ListAsync(
        BackupFlags flags,
        ParseResult parsed,
        string? claim,
        string format,
        CancellationToken cancellationToken
    )
    {
        NamespacedName? only = claim is null ? null : ParseClaim(claim);
        using var repository = flags.Open(parsed);
        var backups = await ReadAsync(
            repository,
            only is null ? null : copy => BackupChoice.ClaimOf(copy) == only,
            cancellationToken
        );
        var catalog = await BackupCatalog.ReadAsync(repository, cancellationToken);
        if (format is "json" or "yaml")
        {
            ScriptOutput.Write(
                new JsonObject
                {
                    ["backups"] = new JsonArray([.. backups.Select(backup => ToJson(backup, catalog))]),
                }.ToJsonString(),
                format
            );
        }
        else
        {
            WriteTable(backups, catalog);
        }

        return ExitCode.Done;
    }

    /// <summary>On a server, the cluster learns of the damage that it finds.</summary>
    public static async Task<ExitCode> VerifyAsync(
        BackupFlags flags,
        ParseResult parsed,
        string text,
        CancellationToken cancellationToken
    )
    {
        using var repository = await flags.OpenForReadingAsync(parsed, isRestore: false, cancellationToken);
        var (backup, machine) = (await FindAsync(repository, text, cancellationToken), flags.Machine(parsed));
        await using var server = MachineConfig.TryLoad(machine) is { IsServer: true }
            ? new BackupServer(machine)
            : null;
        var context = server?.Context
            ?? new(machine, null, MachineClock.Time, Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance)
            {
                Warn = BackupFlags.Warn,
            };
        await new DamageReporter(
            context,
            repository,
            server?.LedgerOf(repository, flags.PolicyOf(parsed, server))
        ).VerifyAsync(backup, cancellationToken);
        Console.WriteLine($"{backup.Name} of {BackupChoice.ClaimOf(backup)} is intact");
        return ExitCode.Done;
    }

    /// <summary>Restores without overwriting any data.</summary>
    public static async Task<ExitCode> RestoreAsync(
        BackupFlags flags,
        ParseResult parsed,
        string? text,
        string? into,
        bool isMissing,
        CancellationToken cancellationToken
    )
    {
        if (isMissing ? text is not null || into is not null : text is null)
        {
            throw new UsageException("Specify either a backup, optionally with --into, or --missing");
        }

        await using var server = new BackupServer(flags.Machine(parsed));
        using var repository = await flags.OpenForReadingAsync(parsed, isRestore: true, cancellationToken);
        var restorer = new ClaimRestorer(server.Client, server.Context, repository);
        var damage = new DamageReporter(
            server.Context,
            repository,
            server.LedgerOf(repository, flags.PolicyOf(parsed, server))
        );
        if (text is not null)
        {
            var chosen = await FindAsync(repository, text, cancellationToken);
            var source = chosen.RequireManifest().Source;
            await RestoreAsync(chosen, ParseClaim(into ?? source.Claim, source.Namespace));
            return ExitCode.Done;
        }

        var claims = (await server.Backups.ListAsync(cancellationToken)).FindAll(claimed =>
            claimed.Source.Node is null
        );
        var backups = await ReadAsync(
            repository,
            copy => claims.Exists(claimed => claimed.Source.Handle == copy.Manifest!.Source.Handle),
            cancellationToken
        );
        return await ForEachAsync(claims, "No claim has a replicated volume: name a backup to restore", RefillAsync);

        async Task RefillAsync(ClaimedVolume claimed)
        {
            if (await restorer.IsMissingAsync(claimed.Volume, cancellationToken))
            {
                await RestoreAsync(
                    BackupChoice.Find(backups, claimed.Source, BackupSite.Of(server.Context.Machine)),
                    claimed.Name
                );
            }
            else
            {
                Console.WriteLine($"{claimed.Name} has its volume");
            }
        }

        async Task RestoreAsync(StoredBackup backup, NamespacedName claim)
        {
            Console.WriteLine($"Restoring {backup.Name} into {claim}");
            await damage.WatchAsync(
                async () =>
                {
                    await restorer.RestoreAsync(backup, claim, cancellationToken);
                    return true;
                },
                cancellationToken
            );
            Console.WriteLine($"Restored {claim} as of {MachineOptions.Format(backup.Name.Taken)}");
        }
    }

    /// <summary>Deletes copies and whole backups.</summary>
    public static async Task DeleteAsync(
        BackupFlags flags,
        ParseResult parsed,
        IEnumerable<string> given,
        CancellationToken cancellationToken
    )
    {
        await using var server = new BackupServer(flags.Machine(parsed));
        using var repository = flags.Open(parsed);
        var names = given.Distinct().ToLookup(name => BackupName.Parse(name) is not null);
        var copies = new List<StoredBackup>();
        foreach (var name in names[true])
        {
            copies.Add(
                BackupChoice.FindOwn(
                    await repository.ListAsync(BackupName.Parse(name)!.Series, cancellationToken),
                    name
                )
            );
        }

        try
        {
            foreach (var name in names[false])
            {
                await new BackupPruner(server.Client, server.Context, repository, server.Policy).DeleteAsync(
                    name,
                    cancellationToken
                );
                Console.WriteLine($"Deleted {name}");
            }

            await server.Backups.DeleteAsync(repository, copies, cancellationToken);
            copies.ForEach(copy => Console.WriteLine($"Deleted {copy.Name}"));
        }
        finally
        {
            await (
                server.LedgerOf(repository, flags.PolicyOf(parsed, server))?.ReconcileAsync(cancellationToken)
                ?? Task.CompletedTask
            );
        }

        var backups =
            copies.Count == 0
                ? []
                : await (await BackupCatalog.ReadAsync(repository, cancellationToken)).ListAsync(cancellationToken);
        foreach (
            var backup in backups.Where(backup =>
                backup.Set?.Volumes.Any(volume => names[true].Contains(volume.Copy)) == true
            )
        )
        {
            BackupFlags.Warn($"The backup {backup.Name} needed a deleted copy, and now counts as damaged");
        }
    }

    /// <summary>The copy of this name, or the newest of this claim.</summary>
    public static async Task<StoredBackup> FindAsync(
        BackupRepository repository,
        string text,
        CancellationToken cancellationToken
    )
    {
        var backups = BackupName.Parse(text) is { } name
            ? await repository.ListAsync(name.Series, cancellationToken)
            : await ReadAsync(
                repository,
                copy => BackupChoice.ClaimOf(copy) == BackupChoice.ParseClaim(text),
                cancellationToken
            );
        return BackupChoice.Find(backups, text);
    }

    /// <summary>The copies of the series that match or cannot be read, oldest first.</summary>
    private static async Task<List<StoredBackup>> ReadAsync(
        BackupRepository repository,
        Func<StoredBackup, bool>? matches,
        CancellationToken cancellationToken
    )
    {
        var samples = matches is null ? [] : (await BackupIndex.ReadAsync(repository, cancellationToken)).Newest;
        var others = samples.Where(sample => !matches!(sample)).Select(sample => sample.Name.Series).ToHashSet();
        var backups = new List<StoredBackup>();
        foreach (
            var name in (await repository.ListNamesAsync(null, cancellationToken)).Where(name =>
                !others.Contains(name.Series)
            )
        )
        {
            backups.Add(await repository.ReadAsync(name, cancellationToken));
        }

        return backups;
    }

    // One volume's failure does not stop the others.
    private static async Task<ExitCode> ForEachAsync(
        List<ClaimedVolume> claims,
        string ifNone,
        Func<ClaimedVolume, Task> act
    )
    {
        if (claims.Count == 0)
        {
            Console.WriteLine(ifNone);
        }

        var failed = 0;
        foreach (var claimed in claims)
        {
            try
            {
                await act(claimed);
            }
            catch (Exception e) when (claims.Count > 1 && ExpectedFailure.Is(e))
            {
                await Console.Error.WriteLineAsync(TerminalText.Escape($"{claimed.Name}: {e.Message}"));
                failed++;
            }
        }

        return failed == 0 ? ExitCode.Done : throw new BackupException($"{failed} of {claims.Count} claims failed");
    }

    public static NamespacedName ParseClaim(string text, string defaultNamespace = "default") =>
        BackupChoice.ParseClaim(text, defaultNamespace)
        ?? throw new UsageException($"'{text}' is not a valid claim: use NAMESPACE/NAME");

    private static void WriteTable(List<StoredBackup> backups, BackupCatalog catalog)
    {
        var table = Tables.Create("BACKUP", "CLAIM", "TYPE", "CAPACITY", "NEW");
        table.Columns[0].NoWrap = true;
        foreach (var backup in backups)
        {
            table.AddRow(
                backup.Name.ToString(),
                Tables.Plain(backup.Error ?? $"{BackupChoice.ClaimOf(backup)}"),
                catalog.DamageOf(backup.Name) is null ? backup.Type : "damaged",
                StoredBackup.Size(backup.Manifest?.Source.Capacity),
                StoredBackup.Size(backup.Manifest?.UploadedBytes)
            );
        }

        AnsiConsole.Write(table);
    }

    private static JsonNode? ToJson(StoredBackup backup, BackupCatalog catalog) =>
        new JsonObject
        {
            ["name"] = backup.Name.ToString(),
            ["taken"] = backup.Name.Taken.UtcDateTime,
            ["type"] = backup.Type,
            ["namespace"] = backup.Manifest?.Source.Namespace,
            ["claim"] = backup.Manifest?.Source.Claim,
            ["volume"] = backup.Manifest?.Source.Volume,
            ["capacityBytes"] = backup.Manifest?.Source.Capacity,
            ["newBytes"] = backup.Manifest?.UploadedBytes,
            ["error"] = backup.Error ?? catalog.DamageOf(backup.Name),
        };
}
