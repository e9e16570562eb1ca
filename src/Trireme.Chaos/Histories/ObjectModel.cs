namespace Trireme.Chaos.Histories;

/// <summary>What is under one name at one moment.</summary>
/// <param name="Item">Null for nothing. After a write that nobody has seen yet, its version is 0 and its uid may be empty: the next answer tells them.</param>
/// <param name="Floor">The greatest version that is known to have been reached; each new one is greater.</param>
internal readonly record struct State(Item? Item, long Floor);

/// <summary>What each verb does to one object when requests come one after the other. It allows all that Kubernetes does, also where Trireme does less.</summary>
internal static class ObjectModel
{
    /// <summary>What may be there after the operation; nothing if it cannot have had its outcome in this state. One whose outcome is unknown is taken as carried out.</summary>
    public static IEnumerable<State> Step(State state, Operation operation) => operation switch
    {
        { Outcome: Outcome.NotFound } => state.Item is null ? [state] : [],
        { Outcome: Outcome.AlreadyExists } => state.Item is null ? [] : [state],
        { Outcome: Outcome.Conflict, On: { } on } => MayDiffer(state, on, operation.ByUid) ? [state] : [],
        { IsRead: true, Item: { } item } => Showing(state, item) is { } shown ? [shown] : [],
        { Item: { } item } => Effects(state, operation).Select(next => Showing(next, item)).OfType<State>(),
        { Verb: Verb.Delete, Outcome: Outcome.Done } => Effects(state, operation).Where(next => next.Item is null),
        _ => Effects(state, operation),
    };

    /// <summary>Whether its precondition will never hold again.</summary>
    public static bool IsPast(State state, Operation write) => write.On is { } on && state.Floor >= on.Version
        && (NeedsOnlyUid(write) ? state.Item?.Uid != on.Uid : state.Item?.Version != on.Version);

    // Kubernetes compares the version of an update that lets go, and then removes the object in a second step that compares only the uid.
    private static bool NeedsOnlyUid(Operation write) => write.ByUid || write.Verb == Verb.Finalize;

    private static State[] Effects(State before, Operation write)
    {
        if (before.Item is null)
        {
            return write.Verb switch
            {
                Verb.Create or Verb.Apply => [before with { Item = new Item(write.Name!, 0, "", write.Id, write.Selected, write.Held) }],
                Verb.Finalize => [before], // that second step is content to find nothing
                _ => [],
            };
        }

        if (Meeting(before, write) is not { Item: { } item } state)
        {
            return [];
        }

        var floor = Math.Max(state.Floor, write.On?.Version ?? 0);
        var marked = new State(item with { Version = 0, Terminating = true }, floor);
        return write.Verb switch
        {
            Verb.Update or Verb.Patch or Verb.JsonPatch or Verb.Apply => [new(item with { Version = 0, Write = write.Id, Selected = write.Selected }, floor)],
            Verb.Delete when item.Terminating => [state, marked], // a server whose clock is behind moves the deletionTimestamp
            Verb.Delete when item.Held => [marked],
            Verb.Delete => [new(null, floor)],
            Verb.Finalize when item.Terminating => [new(null, floor)],
            _ => [],
        };
    }

    /// <summary>The state, with what is learnt of it if the precondition holds; null if it cannot.</summary>
    private static State? Meeting(State state, Operation write) => (write.On, state.Item) switch
    {
        (null, _) => state,
        ({ } on, _) when !NeedsOnlyUid(write) => Showing(state, on),
        ({ } on, { Uid: "" } item) when on.Version > state.Floor => state with { Item = item with { Uid = on.Uid } },
        ({ } on, var item) => item?.Uid == on.Uid ? state : null,
    };

    private static bool MayDiffer(State state, Item on, bool byUid) => state.Item switch
    {
        null => true,
        { Uid: "" } item when byUid => item.Write != on.Write,
        var item when byUid => item.Uid != on.Uid,
        { Version: 0, Terminating: true } => true,
        _ => Showing(state, on) is null,
    };

    /// <summary>The state, with what is learnt of it if it is the one that was seen; null if it cannot be.</summary>
    private static State? Showing(State state, Item seen) =>
        state.Item is { } item
        && (item.Version == 0 ? seen.Version > state.Floor : seen.Version == item.Version)
        && (item.Uid.Length == 0 || item.Uid == seen.Uid)
        && (item.Name, item.Write, item.Selected, item.Held, item.Terminating) == (seen.Name, seen.Write, seen.Selected, seen.Held, seen.Terminating)
            ? new State(seen, seen.Version)
            : null;
}
