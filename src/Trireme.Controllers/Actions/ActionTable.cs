namespace Trireme.Controllers.Actions;

/// <summary>Every automatic action. The timeline and the manual's list follow from it.</summary>
public static partial class ActionTable
{
    private const string NoWait = "It does not wait";
    private const string GateDeadline = "The gate's";

    private static readonly Dictionary<string, AutomaticAction> s_byEvent = All.SelectMany(
            action => action.Events,
            (action, reason) => (reason, action)
        )
        .ToDictionary();

    public static IReadOnlyList<AutomaticAction> All => [.. OnApplications, .. OnCluster];

    /// <summary>The action that an Event with this reason records; null if there is none.</summary>
    public static AutomaticAction? Find(string reason) => s_byEvent.GetValueOrDefault(reason);
}
