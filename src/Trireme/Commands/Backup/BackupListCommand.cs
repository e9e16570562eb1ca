using System.CommandLine;
using System.Text.Json.Nodes;
using Spectre.Console;
using Trireme.Cluster.Backups;
using Trireme.Output;
using Trireme.Primitives;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme backup list</c>. It needs no cluster.</summary>
internal static class BackupListCommand
{
    private static readonly BackupFlags s_source = new(isWriting: false);
    private static readonly Option<string> s_output = ScriptOutput.Flag();
    private static readonly Option<bool> s_volumes = new("--volumes")
    {
        Description = "List the copies of all volumes instead",
    };
    private static readonly Option<string?> s_claim = new("--claim")
    {
        Description = "List the copies of this claim instead",
        HelpName = "NAMESPACE/NAME",
    };

    public static Command Create() =>
        s_source.AddTo(new("list", "List the backups at the target") { s_volumes, s_claim, s_output }).Runs(RunAsync);

    private static async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
    {
        var format = parsed.GetRequiredValue(s_output);
        if (parsed.GetValue(s_volumes) || parsed.GetValue(s_claim) is not null)
        {
            return await VolumeCopyCommands.ListAsync(
                s_source,
                parsed,
                parsed.GetValue(s_claim),
                format,
                cancellationToken
            );
        }

        using var repository = await s_source.OpenForReadingAsync(parsed, isRestore: false, cancellationToken);
        var backups = await (await BackupCatalog.ReadAsync(repository, cancellationToken)).ListAsync(cancellationToken);
        var counts = await CountVolumesAsync(repository, backups, cancellationToken);
        if (format is "json" or "yaml")
        {
            ScriptOutput.Write(
                new JsonObject { ["backups"] = new JsonArray([.. backups.Zip(counts, ToJson)]) }.ToJsonString(),
                format
            );
            return ExitCode.Done;
        }

        var table = Tables.Create("BACKUP", "TAKEN", "STATE", "VOLUMES", "LEFT OUT");
        table.Columns[0].NoWrap = true;
        foreach (var (backup, count) in backups.Zip(counts))
        {
            table.AddRow(
                Tables.Plain(backup.Name),
                MachineOptions.Format(backup.Taken),
                StateOf(backup),
                $"{count}",
                $"{backup.Set?.LeftOut().Count()}"
            );
        }

        AnsiConsole.Write(table);
        var newest = backups.FindLast(backup => backup.Set is not null);
        string[] notes =
        [
            .. BackupText.Shorten([
                .. backups
                    .AsEnumerable()
                    .Reverse()
                    .SelectMany(backup => backup.Problems.Select(problem => $"{backup.Name}: {problem}")),
            ]),
            .. BackupText.Shorten([
                .. newest?.Set!.LeftOut().Select(omission => $"{newest.Name} leaves out {omission}") ?? [],
            ]),
        ];
        Array.ForEach(notes, note => Console.WriteLine(TerminalText.Escape(note)));
        return ExitCode.Done;
    }

    private static string StateOf(ListedBackup backup) => backup.State.ToString().ToLowerInvariant();

    // Without a set, the volumes that its site has copied since the snapshot before it.
    private static async Task<List<int>> CountVolumesAsync(
        BackupRepository repository,
        List<ListedBackup> backups,
        CancellationToken cancellationToken
    )
    {
        var index = backups.Exists(backup => backup.Set is null)
            ? await BackupIndex.ReadAsync(repository, cancellationToken)
            : null;
        var successors = (index?.Newest ?? []).Select(copy => copy.Manifest!.Site).ToHashSet();
        return backups.ConvertAll(backup =>
        {
            var prefix = backup.Name.Split('-')[0];
            var previous = backups.FindLast(other => other.Taken < backup.Taken && other.Name.Split('-')[0] == prefix);
            return backup.Set?.Volumes.Count(volume => volume.Copy is not null)
                ?? index!.CountBetween(previous?.Taken ?? DateTimeOffset.MinValue, backup.Taken, site =>
                    site == (successors.Contains(prefix) ? prefix : "")
                );
        });
    }

    private static JsonNode ToJson(ListedBackup backup, int volumes) =>
        new JsonObject
        {
            ["name"] = backup.Name,
            ["taken"] = backup.Taken.UtcDateTime,
            ["volumes"] = volumes,
            ["state"] = StateOf(backup),
            ["problems"] = new JsonArray([.. backup.Problems.Select(problem => (JsonNode)problem)]),
            ["lockedUntil"] = backup.Set?.LockedUntil?.UtcDateTime,
            ["contents"] = new JsonArray([.. (backup.Set?.Volumes ?? []).Select(ToJson)]),
        };

    private static JsonNode ToJson(SetVolume volume) =>
        new JsonObject
        {
            ["name"] = volume.Name,
            ["volume"] = volume.Volume,
            ["copy"] = volume.Copy,
            ["problem"] = volume.Problem,
            ["leftOut"] = volume.Omission,
            ["warning"] = volume.Warning,
        };
}
