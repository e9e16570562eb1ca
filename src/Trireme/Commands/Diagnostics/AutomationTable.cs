using Spectre.Console;
using Trireme.Cluster.Disruptions;
using Trireme.Output;

namespace Trireme.Commands.Diagnostics;

/// <summary>The running, waiting and recent actions in <c>trireme status</c>.</summary>
internal static class AutomationTable
{
    private const int RecentRows = 5;

    public static Table Create(AutomationStatus? status)
    {
        var table = Tables.Create("ACTION", "TARGET", "BY", "TIME", "CAUSE", "STATE");

        // These two hold sentences, which would push the table off a terminal.
        table.Columns[^1].NoWrap = table.Columns[^2].NoWrap = false;
        if (status?.Holder is { } holder)
        {
            Add(table, holder, "running, holds the lock");
        }

        foreach (var waiter in status?.Waiters ?? [])
        {
            Add(table, waiter, $"waiting ({waiter.Reason}): {waiter.Message}");
        }

        foreach (var action in status?.Recent.Take(RecentRows) ?? [])
        {
            Add(table, action, action.Message ?? "");
        }

        return table;
    }

    private static void Add(Table table, ActionRecord action, string state)
    {
        var requester = action.Automatic ? action.Machine : $"operator on {action.Machine}";
        string[] cells =
        [
            action.Action,
            action.Target,
            requester,
            MachineOptions.Format(action.Time),
            action.Cause,
            state,
        ];
        table.AddRow(cells.Select(Tables.Plain).ToArray());
    }
}
