using Spectre.Console;
using Trireme.Api.Documents;
using Trireme.Cluster.Settings;
using Trireme.Primitives;

namespace Trireme.Output;

/// <summary>How a command that changes settings ended.</summary>
internal enum SettingsResult
{
    Unchanged,
    DryRun,
    Applied,
    RolledBack,
}

/// <summary>The output of the commands for cluster settings.</summary>
internal static class SettingsText
{
    private const string ForPeople = "table";

    public static void Progress(string line) => Console.Error.WriteLine(TerminalText.Escape(line));

    public static void WriteValue(string key, string value, string format)
    {
        if (format == ForPeople)
        {
            Console.WriteLine(value.TrimEnd('\n'));
            return;
        }

        WriteValues([KeyValuePair.Create(key, value)], format);
    }

    public static void WriteValues(IEnumerable<KeyValuePair<string, string>> values, string format)
    {
        var root = new ApiObject();
        foreach (var (key, value) in values)
        {
            root.Set(key, value);
        }

        ScriptOutput.Write(root.ToString(), format == ForPeople ? "yaml" : format);
    }

    public static void WriteChanges(SettingsProposal proposal, string format)
    {
        foreach (var change in format == ForPeople ? proposal.Changes : [])
        {
            var effect = change.Restarts.Count == 0 ? "no restart" : $"restarts {string.Join(", ", change.Restarts)}";
            Console.WriteLine(
                TerminalText.Escape($"{change.Key}: {Short(change.From)} -> {Short(change.To)} ({effect})")
            );
        }
    }

    public static void WarnOf(IReadOnlyList<MachineSettings> machines, SettingsProposal proposal)
    {
        foreach (var machine in machines)
        {
            var kept = machine.Overrides.Intersect(proposal.Changes.Select(change => change.Key)).ToList();
            if (machine.State != SettingsState.Current)
            {
                Progress($"Warning: {machine.Name} does not have the current settings: {machine.Message}");
            }
            else if (kept.Count > 0)
            {
                Progress($"Warning: {machine.Name} keeps its own {string.Join(", ", kept)}");
            }
        }
    }

    public static void WriteResult(SettingsProposal proposal, SettingsResult result, string? failure, string format)
    {
        var revision = result == SettingsResult.Applied ? proposal.To.Number : proposal.From.Number;
        if (failure is not null)
        {
            Progress($"The change was rolled back: {failure}");
        }

        if (format == ForPeople)
        {
            Console.WriteLine(
                result switch
                {
                    SettingsResult.Unchanged => "The cluster already has these settings.",
                    SettingsResult.DryRun => "The change is valid. Nothing was changed.",
                    _ => $"Settings revision {revision} is in effect.",
                }
            );
            return;
        }

        var changes = proposal.Changes.Select(change => new ApiObject
        {
            { "key", change.Key },
            { "from", change.From },
            { "to", change.To },
            { "restarts", ApiArray.OfStrings(change.Restarts) },
        });
        var root = new ApiObject
        {
            { "revision", revision },
            { "result", result.ToString() },
            { "message", failure },
            { "changes", new ApiArray(changes) },
        };
        ScriptOutput.Write(root.ToString(), format);
    }

    public static void WriteStatus(
        SettingsRecord record,
        string? waiting,
        IReadOnlyList<MachineSettings> machines,
        string format
    )
    {
        if (format != ForPeople)
        {
            var items = machines.Select(machine => new ApiObject
            {
                { "name", machine.Name },
                { "role", RoleOf(machine) },
                { "state", machine.State.ToString() },
                { "revision", Number(machine.Revision) },
                { "overrides", ApiArray.OfStrings(machine.Overrides) },
                { "message", machine.Message },
            });
            var root = new ApiObject
            {
                { "revision", record.Current.Number },
                { "pendingRevision", Number(record.Pending?.Number) },
                { "message", waiting },
                { "lastFailure", record.Failure },
                { "machines", new ApiArray(items) },
            };
            ScriptOutput.Write(root.ToString(), format);
            return;
        }

        string?[] lines =
        [
            $"Settings revision {record.Current.Number} is in effect.",
            record.Pending is { } pending ? $"Revision {pending.Number} is rolling out." : null,
            waiting,
            record.Failure is { } failure ? $"The last change was rolled back: {failure}" : null,
        ];
        foreach (var line in lines.OfType<string>())
        {
            Console.WriteLine(TerminalText.Escape(line));
        }

        var table = Tables.Create("MACHINE", "ROLE", "REVISION", "STATE", "LOCAL OVERRIDES");
        foreach (var machine in machines)
        {
            table.AddRow(
                Tables.Plain(machine.Name),
                RoleOf(machine),
                $"{machine.Revision}",
                machine.State.ToString(),
                Tables.Plain(string.Join(", ", machine.Overrides))
            );
        }

        AnsiConsole.Write(table);
        foreach (var machine in machines.Where(m => m.Message is not null))
        {
            Console.WriteLine(TerminalText.Escape($"{machine.Name}: {machine.Message}"));
        }
    }

    private static string RoleOf(MachineSettings machine) => machine.Role.ToString().ToLowerInvariant();

    private static ApiScalar Number(int? value) => value is { } number ? ApiScalar.Number(number) : ApiScalar.Null;

    private static string Short(string value) =>
        value.TrimEnd().Split('\n') switch
        {
            [""] => "(default)",
            [var line] => line,
            var lines => $"({lines.Length} lines)",
        };
}
