using Spectre.Console;
using Trireme.Cluster.Turns;
using Trireme.Output;

namespace Trireme.Commands.Operations;

/// <summary>Rollouts as tables.</summary>
internal static class RolloutText
{
    public static void Write(IAnsiConsole console, Rollout rollout)
    {
        var state = rollout switch
        {
            { IsActive: true, IsReverting: true } => "reverting",
            { IsActive: true, IsCancelling: true } => "cancelling",
            _ => rollout.State.ToString().ToLowerInvariant(),
        };
        var summary = $"{state} ({rollout.Cause}){(rollout.Message is null ? "" : ": ")}{rollout.Message}";
        var kind = rollout.Kind == Rollout.CaRotation ? rollout.Title : rollout.Kind;
        console.MarkupLine($"[bold]{Tables.Plain(kind)}[/] {Tables.Plain(summary)}");
        var rows = rollout.Turns.Select(turn =>
            new[]
            {
                turn.Machine,
                turn.Since is null ? "" : MachineOptions.Format(turn.Since),
                rollout.IsActive || turn.HasEnded ? rollout.Describe(turn) : "not started",
            }
        );
        WriteTable(console, Tables.Create("MACHINE", "SINCE", "STATE"), rows);
    }

    public static void Write(IAnsiConsole console, RolloutStatus status)
    {
        if (!status.Rollouts.Any(rollout => rollout.IsActive))
        {
            console.WriteLine("No rollout is in progress.");
        }

        foreach (var rollout in status.Rollouts.Where((rollout, index) => index == 0 || rollout.IsActive))
        {
            Write(console, rollout);
        }

        WriteWarnings(console, status.Warnings);
    }

    public static void Write(IAnsiConsole console, RebootStatus status)
    {
        if (status.Rollout is { } rollout)
        {
            Write(console, rollout);
        }
        else
        {
            console.WriteLine("No reboot is in progress.");
        }

        WriteWarnings(console, status.Warnings());
    }

    public static void Write(IAnsiConsole console, RolloutPlan plan)
    {
        var rows = plan.Turns.Select(turn => new[] { turn.Machine, turn.Role, string.Join(", ", turn.Evictions) });
        WriteTable(console, Tables.Create("MACHINE", "ROLE", "PODS TO EVICT"), rows);
        WriteWarnings(console, plan.Warnings);
        console.WriteLine("Dry run: nothing was changed.");
    }

    private static void WriteTable(IAnsiConsole console, Table table, IEnumerable<string[]> rows)
    {
        table.Columns[^1].NoWrap = false;
        foreach (var row in rows)
        {
            table.AddRow(Array.ConvertAll(row, Tables.Plain));
        }

        if (table.Rows.Count > 0)
        {
            console.Write(table);
        }
    }

    private static void WriteWarnings(IAnsiConsole console, IEnumerable<string> warnings)
    {
        foreach (var warning in warnings)
        {
            console.MarkupLine($"[yellow]{Tables.Plain(warning)}[/]");
        }
    }
}
