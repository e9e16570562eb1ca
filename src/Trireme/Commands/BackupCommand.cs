using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Spectre.Console;
using Trireme.Api.Volumes;
using Trireme.Cluster.Backups;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands;

/// <summary><c>trireme backup</c>: etcd and all volumes. It runs on a server, which has the target and the key.</summary>
internal static class BackupCommand
{
    public static Command Create() =>
        new("backup", "Back up objects and volumes; restore a namespace or claim")
        {
            Take(),
            List(),
            Verify(),
            BackupRestoreCommand.Create(),
        };

    public static Argument<string> Name() =>
        new("BACKUP")
        {
            Description = "A name from 'trireme backup list', or 'latest'",
            DefaultValueFactory = _ => SavedCluster.Latest,
        };

    private static Command Take()
    {
        var full = new Option<bool>("--full") { Description = "Read and verify all data, not only the changes" };
        var due = new Option<bool>("--due") { Description = "Only the volumes that are due", Hidden = true };
        var round = new Option<bool>("--round")
        {
            Description = "With --due, also those that follow snapshotInterval",
            Hidden = true,
        };
        var flags = new BackupFlags(isWriting: true);
        return flags.AddTo(new("create", "Back up all volumes, and then etcd") { full, due, round }).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            await using var server = new BackupServer(flags.Machine(parsed));
            using var repository = flags.Open(parsed);
            var (policy, isScheduled) = (flags.PolicyOf(parsed, server.Config), parsed.GetValue(due));
            var claims = isScheduled
                ? await server.Scheduler.ListDueAsync(
                    BackupPolicy.Of(server.Config),
                    parsed.GetValue(round),
                    cancellationToken
                )
                : await ListWantedAsync(server, cancellationToken);
            var failed = await server.Scheduler.TakeAsync(
                repository,
                claims,
                parsed.GetValue(full),
                policy,
                cancellationToken,
                completesWorkloads: true
            );

            // Last, so that a snapshot's name stands for the volume backups before it.
            if (!isScheduled && server.Config.HoldsStore)
            {
                var to = parsed.GetValue(flags.Place);
                await SnapshotCommand.SaveAsync(
                    server.Phases,
                    to,
                    "trireme backup create",
                    prove: false,
                    prune: policy is not null,
                    cancellationToken
                );
            }

            return failed == 0 ? ExitCode.Done : throw new BackupException($"{failed} of {claims.Count} claims failed");
        }
    }

    private static async Task<List<ClaimedVolume>> ListWantedAsync(
        BackupServer server,
        CancellationToken cancellationToken
    )
    {
        var claims = (await server.Backups.ListAsync(cancellationToken)).ToLookup(claimed =>
            BackupCoverage.IsWanted(claimed.Claim)
        );
        foreach (var skipped in claims[false])
        {
            server.Context.Report($"Skipping {skipped.Name}, which is ephemeral or has its backups turned off");
        }

        return [.. claims[true]];
    }

    private static Command List()
    {
        var output = ScriptOutput.Flag();
        var flags = new BackupFlags(isWriting: false);
        return flags.AddTo(new("list", "List the backups at the target") { output }).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            var target = await flags.OpenForRecoveryAsync(parsed, cancellationToken);
            using var repository = flags.RepositoryOf(parsed, target);
            var backups = await SavedCluster.ListAsync(target, repository, cancellationToken);
            if (parsed.GetValue(output) is ("json" or "yaml") and var format)
            {
                var items = backups.Select(backup =>
                    (JsonNode)
                        new JsonObject
                        {
                            ["name"] = backup.Name,
                            ["taken"] = backup.Taken.UtcDateTime,
                            ["volumes"] = backup.Volumes,
                        }
                );
                ScriptOutput.Write(new JsonObject { ["backups"] = new JsonArray([.. items]) }.ToJsonString(), format);
                return ExitCode.Done;
            }

            var table = Tables.Create("BACKUP", "TAKEN", "NEW VOLUME BACKUPS");
            foreach (var backup in backups)
            {
                table.AddRow(
                    Tables.Plain(backup.Name),
                    MachineOptions.Format(backup.Taken),
                    backup.Volumes.ToString(CultureInfo.InvariantCulture)
                );
            }

            AnsiConsole.Write(table);
            return ExitCode.Done;
        }
    }

    private static Command Verify()
    {
        var name = Name();
        var drill = new Option<bool>("--restore")
        {
            Description = "Run a drill: restore everything into scratch space, and time it",
        };
        var due = new Option<bool>("--due") { Description = "Only the drills of volumes that are due", Hidden = true };
        var flags = new BackupFlags(isWriting: false);
        return flags
            .AddTo(new("verify", "Read and check a backup's snapshot and all of its volumes") { name, drill, due })
            .Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            await using var server = new BackupServer(flags.Machine(parsed));
            var target = await flags.OpenForRecoveryAsync(parsed, cancellationToken);
            using var repository = flags.RepositoryOf(parsed, target);
            var drills = new VolumeDrill(server.Client, server.Context, repository);
            var failed = parsed.GetValue(due)
                ? await drills.RunDueAsync(BackupPolicy.Of(server.Config), cancellationToken)
                : await CheckAllAsync();
            return failed == 0
                ? ExitCode.Done
                : throw new BackupException($"{failed} of the volumes cannot be restored");

            async Task<int> CheckAllAsync()
            {
                var source = new BackupSearch(target, flags.Key(parsed), server.Context.Machine, MachineClock.Time)
                {
                    Site = flags.Site(parsed),
                };
                var saved = await source.OpenAsync(parsed.GetRequiredValue(name), null, _ => true, cancellationToken);
                Console.WriteLine($"{saved.Name} is intact");
                if (parsed.GetValue(drill))
                {
                    await SnapshotCommand.ProveAsync(
                        server.Context.Machine,
                        target,
                        saved.Name,
                        flags.Key(parsed),
                        cancellationToken
                    );
                }

                var (failures, index) = (0, await BackupIndex.ReadAsync(repository, cancellationToken));
                var isRecorded = saved.AsOf is null && flags.PolicyOf(parsed, server.Config) is not null;
                foreach (
                    var (claim, volume) in saved.Claims.Where(bound =>
                        BackupCoverage.IsWanted(bound.Claim) && BackupCoverage.IsBuiltIn(bound.Volume)
                    )
                )
                {
                    var backup = await saved.FindVolumeAsync(index, volume.Metadata.Name!, cancellationToken);
                    var isGood =
                        parsed.GetValue(drill) && backup is not null
                            ? await drills.TryRunAsync(volume.Metadata.Name!, backup, isRecorded, cancellationToken)
                            : await TryReadAsync(
                                repository,
                                $"{claim.Metadata.Namespace}/{claim.Metadata.Name}",
                                backup,
                                server.Context,
                                cancellationToken
                            );
                    failures += isGood ? 0 : 1;
                }

                return failures;
            }
        }
    }

    private static async Task<bool> TryReadAsync(
        BackupRepository repository,
        string claim,
        StoredBackup? backup,
        BackupContext context,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await repository.VerifyAsync(backup ?? throw new BackupException("it has no backup"), cancellationToken);
            context.Report(
                $"{backup.Name} of {claim} is intact{(backup.Manifest?.Warning is { } doubt ? $". {doubt}" : "")}"
            );
            return true;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            context.Warn($"{claim}: {error.Message}");
            return false;
        }
    }
}
