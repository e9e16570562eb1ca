using System.CommandLine;
using System.Text.Json.Nodes;
using Spectre.Console;
using Trireme.Client;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands;

/// <summary><c>trireme storage backup</c>. It runs on a server, which has the target and the key.</summary>
internal static class StorageBackupCommand
{
    private const string BackupHelp =
        "A name from 'trireme storage backup list', or NAMESPACE/CLAIM for its newest backup";

    public static Command Create() =>
        new("backup", "Back up and restore single volumes; run on a server")
        {
            Take(),
            List(),
            Verify(),
            Restore(),
            Delete(),
        };

    private static Command Take()
    {
        var claims = new Argument<string[]>("CLAIM")
        {
            Description = "Claims as NAMESPACE/NAME; all replicated ones by default",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var full = new Option<bool>("--full") { Description = "Export and verify all data, not only the changes" };
        var flags = new BackupFlags(isWriting: true);
        return flags
            .AddTo(new("create", "Back up volumes now") { claims, full })
            .Runs(
                async (parsed, cancellationToken) =>
                {
                    var names = (parsed.GetValue(claims) ?? []).Select(text => ParseClaim(text)).Distinct().ToList();
                    await using var server = new BackupServer(flags.Machine(parsed));
                    using var repository = flags.Open(parsed);
                    var all = await server.Backups.ListAsync(cancellationToken);
                    var chosen =
                        names.Count == 0
                            ? all.FindAll(claimed => claimed.Source.Node is null)
                            : names.ConvertAll(name =>
                                all.Find(claimed => claimed.Name == name)
                                ?? throw new BackupException(
                                    $"There is no claim {name} with a local or replicated volume"
                                )
                            );
                    if (chosen.Count == 0)
                    {
                        Console.WriteLine("No claim has a replicated volume");
                    }

                    var failed = await server.Scheduler.TakeAsync(
                        repository,
                        chosen,
                        parsed.GetValue(full),
                        flags.PolicyOf(parsed, server.Config),
                        cancellationToken
                    );
                    return failed == 0
                        ? ExitCode.Done
                        : throw new BackupException($"{failed} of {chosen.Count} claims failed");
                }
            );
    }

    private static Command List()
    {
        var claim = new Argument<string?>("CLAIM")
        {
            Description = "Only the backups of this claim, as NAMESPACE/NAME",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var output = ScriptOutput.Flag();
        var flags = new BackupFlags(isWriting: false);
        var command = new Command("list", "List volume backups") { claim, output };
        return flags
            .AddTo(command)
            .Runs(
                async (parsed, cancellationToken) =>
                {
                    NamespacedName? only = parsed.GetValue(claim) is { } text ? ParseClaim(text) : null;
                    using var repository = flags.Open(parsed);
                    var backups = (await repository.ListAsync(null, cancellationToken)).FindAll(backup =>
                        only is null || backup.Manifest is null || BackupChoice.ClaimOf(backup) == only
                    );
                    if (parsed.GetValue(output) is ("json" or "yaml") and var format)
                    {
                        var list = new JsonObject { ["backups"] = new JsonArray(backups.Select(ToJson).ToArray()) };
                        ScriptOutput.Write(list.ToJsonString(), format);
                    }
                    else
                    {
                        WriteTable(backups);
                    }

                    return ExitCode.Done;
                }
            );
    }

    private static Command Verify()
    {
        var name = new Argument<string>("BACKUP") { Description = BackupHelp };
        var flags = new BackupFlags(isWriting: false);
        return flags
            .AddTo(new("verify", "Read and check all data of a volume backup") { name })
            .Runs(
                async (parsed, cancellationToken) =>
                {
                    using var repository = flags.RepositoryOf(
                        parsed,
                        await flags.OpenForRecoveryAsync(parsed, cancellationToken)
                    );
                    var backup = BackupChoice.Find(
                        await repository.ListAsync(null, cancellationToken),
                        parsed.GetRequiredValue(name)
                    );
                    await repository.VerifyAsync(backup, cancellationToken);
                    Console.WriteLine($"{backup.Name} of {BackupChoice.ClaimOf(backup)} is intact");
                    return ExitCode.Done;
                }
            );
    }

    private static Command Restore()
    {
        var name = new Argument<string?>("BACKUP") { Description = BackupHelp, Arity = ArgumentArity.ZeroOrOne };
        var into = new Option<string?>("--into")
        {
            Description = "New claim, as NAME or NAMESPACE/NAME; the original one by default",
            HelpName = "CLAIM",
        };
        var missing = new Option<bool>("--missing")
        {
            Description = "Restore every claim whose volume does not exist in Ceph",
        };
        var flags = new BackupFlags(isWriting: false);
        return flags
            .AddTo(new("restore", "Restore a volume backup, without overwriting any data") { name, into, missing })
            .Runs(
                async (parsed, cancellationToken) =>
                {
                    var (text, target) = (parsed.GetValue(name), parsed.GetValue(into));
                    var isValid = parsed.GetValue(missing) ? text is null && target is null : text is not null;
                    if (!isValid)
                    {
                        throw new UsageException("Specify either a backup, optionally with --into, or --missing");
                    }

                    await using var server = new BackupServer(flags.Machine(parsed));
                    using var repository = flags.RepositoryOf(
                        parsed,
                        await flags.OpenForRecoveryAsync(parsed, cancellationToken)
                    );
                    var restorer = new ClaimRestorer(server.Client, server.Context, repository);
                    var backups = await repository.ListAsync(null, cancellationToken);
                    if (text is not null)
                    {
                        var chosen = BackupChoice.Find(backups, text);
                        var source = chosen.RequireManifest().Source;
                        await RestoreAsync(chosen, ParseClaim(target ?? source.Claim, source.Namespace));
                        return ExitCode.Done;
                    }

                    var claims = (await server.Backups.ListAsync(cancellationToken)).FindAll(claimed =>
                        claimed.Source.Node is null
                    );
                    return await ForEachAsync(
                        claims,
                        "No claim has a replicated volume: name a backup to restore",
                        async claimed =>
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
                    );

                    async Task RestoreAsync(StoredBackup backup, NamespacedName claim)
                    {
                        Console.WriteLine($"Restoring {backup.Name} into {claim}");
                        await restorer.RestoreAsync(backup, claim, cancellationToken);
                        Console.WriteLine($"Restored {claim} as of {MachineOptions.Format(backup.Name.Taken)}");
                    }
                }
            );
    }

    private static Command Delete()
    {
        var names = new Argument<string[]>("BACKUP")
        {
            Description = "Names from 'trireme storage backup list'",
            Arity = ArgumentArity.OneOrMore,
        };
        var flags = new BackupFlags(isWriting: false);
        return flags
            .AddTo(new("delete", "Delete volume backups; all others stay restorable") { names })
            .Runs(
                async (parsed, cancellationToken) =>
                {
                    await using var server = new BackupServer(flags.Machine(parsed));
                    using var repository = flags.Open(parsed);
                    var all = await repository.ListAsync(null, cancellationToken);
                    var chosen = parsed
                        .GetRequiredValue(names)
                        .Distinct()
                        .Select(name => BackupChoice.FindOwn(all, name))
                        .ToList();
                    await server.Backups.DeleteAsync(repository, chosen, cancellationToken);
                    chosen.ForEach(backup => Console.WriteLine($"Deleted {backup.Name}"));
                    return ExitCode.Done;
                }
            );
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

    private static void WriteTable(List<StoredBackup> backups)
    {
        var table = Tables.Create("BACKUP", "CLAIM", "TYPE", "CAPACITY", "NEW");
        table.Columns[0].NoWrap = true;
        foreach (var backup in backups)
        {
            table.AddRow(
                backup.Name.ToString(),
                Tables.Plain(backup.Error ?? $"{BackupChoice.ClaimOf(backup)}"),
                backup.Type,
                StoredBackup.Size(backup.Manifest?.Source.Capacity),
                StoredBackup.Size(backup.Manifest?.UploadedBytes)
            );
        }

        AnsiConsole.Write(table);
    }

    private static JsonNode? ToJson(StoredBackup backup) =>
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
            ["error"] = backup.Error,
        };
}
