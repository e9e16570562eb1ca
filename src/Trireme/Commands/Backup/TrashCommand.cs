using System.CommandLine;
using System.Text.Json.Nodes;
using Spectre.Console;
using Trireme.Api.Trash;
using Trireme.Client.Trash;
using Trireme.Commands.Setup;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme trash</c>: shows and empties what <c>undelete</c> can bring back.</summary>
internal static class TrashCommand
{
    public static Command Create() => new("trash", "List or purge deleted objects and volumes") { List(), Purge() };

    private static Option<string?> NamespaceFlag() =>
        new("--namespace", "-n") { Description = "Only this namespace, with its volumes", HelpName = "NAME" };

    private static Command List()
    {
        var (target, space, output) = (new TargetFlags(), NamespaceFlag(), ScriptOutput.Flag());
        return target.AddTo(new("list", "List what is in the trash, oldest first") { space, output }).Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            using var client = await UndeleteCommand.ConnectAsync(target.Locate(parsed), cancellationToken);
            var entries = (await SelectAsync(new(client), parsed.GetValue(space), cancellationToken))
                .DistinctBy(entry => entry.Document.Metadata.Uid)
                .ToList();
            if (parsed.GetValue(output) is ("json" or "yaml") and var format)
            {
                ScriptOutput.Write(
                    new JsonObject { ["items"] = new JsonArray([.. entries.Select(ToJson)]) }.ToJsonString(),
                    format
                );
                return ExitCode.Done;
            }

            var table = Tables.Create("DELETED", "NAMESPACE", "KIND", "NAME", "BY", "UID");
            foreach (var entry in entries)
            {
                var metadata = entry.Document.Metadata;
                string?[] cells =
                [
                    MachineOptions.Format(entry.Deleted),
                    metadata.Namespace,
                    entry.Document.Kind,
                    metadata.Name,
                    entry.User.Split(':')[^1],
                    metadata.Uid?.Split('-')[0],
                ];
                table.AddRow([.. cells.Select(cell => Tables.Plain(cell ?? ""))]);
            }

            AnsiConsole.Write(table);
            return ExitCode.Done;
        }
    }

    private static Command Purge()
    {
        var (target, space) = (new TargetFlags(), NamespaceFlag());
        var yes = new Option<bool>("--yes", "-y") { Description = "Do not ask for confirmation" };
        return target
            .AddTo(new("purge", "Erase what is in the trash for good, including the data of volumes") { space, yes })
            .Runs(RunAsync);

        async Task<ExitCode> RunAsync(ParseResult parsed, CancellationToken cancellationToken)
        {
            using var client = await UndeleteCommand.ConnectAsync(target.Locate(parsed), cancellationToken);
            var trash = new TrashClient(client);
            var entries = await SelectAsync(trash, parsed.GetValue(space), cancellationToken);
            var objects = entries.DistinctBy(entry => entry.Document.Metadata.Uid).ToList();
            Console.WriteLine($"This erases {objects.Count} objects, of which {objects.Count(IsVolume)} are volumes.");
            if (!parsed.GetValue(yes) && !ClusterCommand.Confirm())
            {
                return CommandFailure.Report("nothing was erased: type 'yes' or pass --yes");
            }

            // The list omits copies that have expired or cannot be decrypted.
            await (
                parsed.GetValue(space) is null
                    ? trash.RemoveAllAsync(cancellationToken)
                    : trash.RemoveAsync(entries, cancellationToken)
            );
            Console.WriteLine("Purged. The space of volumes is freed within a few minutes.");
            return ExitCode.Done;
        }
    }

    private static async Task<List<TrashEntry>> SelectAsync(
        TrashClient trash,
        string? space,
        CancellationToken cancellationToken
    )
    {
        var entries = (await trash.ListAsync(cancellationToken)).Entries;
        var volumes = await trash.ReadAsync(
            entries.Where(entry => space is not null && IsVolume(entry)),
            cancellationToken
        );
        var own = volumes
            .Where(volume => volume.Document.Find("spec", "claimRef", "namespace")?.AsString() == space)
            .Select(volume => volume.Id)
            .ToHashSet();
        return [.. entries.Where(entry => space is null || NamespaceOf(entry) == space || own.Contains(entry.Id))];
    }

    private static string? NamespaceOf(TrashEntry entry) =>
        entry.Document is { ApiVersion: "v1", Kind: "Namespace" }
            ? entry.Document.Metadata.Name
            : entry.Document.Metadata.Namespace;

    private static bool IsVolume(TrashEntry entry) => entry.Document is { ApiVersion: "v1", Kind: "PersistentVolume" };

    private static JsonNode ToJson(TrashEntry entry) =>
        new JsonObject
        {
            ["apiVersion"] = entry.Document.ApiVersion,
            ["kind"] = entry.Document.Kind,
            ["namespace"] = entry.Document.Metadata.Namespace,
            ["name"] = entry.Document.Metadata.Name,
            ["uid"] = entry.Document.Metadata.Uid,
            ["deleted"] = entry.Deleted.UtcDateTime,
            ["user"] = entry.User,
        };
}
