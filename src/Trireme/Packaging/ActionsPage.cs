using Trireme.Controllers.Actions;

namespace Trireme.Packaging;

/// <summary>The manual's list of automatic actions.</summary>
internal static class ActionsPage
{
    public static string Text(string notice) =>
        $"""
            # Automatic actions

            {notice}

            [Automation](../concepts/automation.md) explains the pause, the journal and the gate. A gated action holds the
            gate for 15 minutes at most. `trireme failover disable` with `--only` turns a
            [switch](../concepts/failover.md#turn-it-on-or-off) off, and [`trireme why`](../guides/why.md) shows the events.

            ## Actions on applications

            {Tables(ActionTable.OnApplications)}

            ## Actions on the cluster

            {Tables(ActionTable.OnCluster)}

            """;

    private static string Tables(IReadOnlyList<AutomaticAction> actions) =>
        $"""
            | Action | In a pause | How to turn it off | Record |
            |---|---|---|---|
            {string.Join('\n', actions.Select(ControlRow))}

            | Action | Evidence required | Deadline | Check afterwards | Way back |
            |---|---|---|---|---|
            {string.Join('\n', actions.Select(SafetyRow))}
            """;

    private static string ControlRow(AutomaticAction action)
    {
        var title = $"[{action.Title}](../{action.Page}){(action.IsGated ? " (gated)" : "")}";
        var off = Sentences(action.Switch is { } setting ? $"Switch `{setting.Name}`" : null, action.OptOut);
        var record = Sentences(
            Names(action.IsCounted ? "Counts" : "Events", action.Events),
            Names("Journal", action.Journal)
        );
        return $"| {title} | {(action.StopsInPause ? "Stops" : "Continues")} | {off ?? "Always on"} | {record ?? "Log"} |";
    }

    private static string SafetyRow(AutomaticAction action) =>
        $"| {action.Title} | {action.Evidence} | {action.Deadline} | {action.Check} | {action.WayBack} |";

    private static string? Names(string label, IReadOnlyList<string> names) =>
        names.Count > 0 ? $"{label}: `{string.Join("`, `", names)}`" : null;

    private static string? Sentences(params string?[] parts) =>
        string.Join(". ", parts.OfType<string>()) is { Length: > 0 } text ? text : null;
}
