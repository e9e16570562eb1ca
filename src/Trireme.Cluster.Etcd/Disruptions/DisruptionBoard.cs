using System.Text.Json;
using Trireme.Storage;

namespace Trireme.Cluster.Disruptions;

/// <summary>The gate's keys in etcd: the lock, the waiters, the pause and each machine's recent actions.</summary>
/// <remarks>
/// Owners rewrite their entries regularly. A reader deletes an entry that it has seen unchanged for too long on its own
/// monotonic clock, so expiry needs no agreement between clocks. The keys are outside the Kubernetes API, because
/// witnesses have no API access and the gate must work while the API servers are down.
/// </remarks>
internal sealed class DisruptionBoard(IRevisionedStore store, TimeProvider time)
{
    public const string LockKey = GatePrefix + "lock";

    public static readonly TimeSpan LockExpiry = TimeSpan.FromSeconds(10);

    private const string GatePrefix = "trireme/disruptions/";
    private const string PauseKey = GatePrefix + "pause";
    private const string TurnKey = GatePrefix + "turn";
    private const string WaiterPrefix = GatePrefix + "waiters/";
    private const string HistoryPrefix = "trireme/actions/";

    // Longer than the pause between two attempts of any loop, so that a waiter stays listed.
    private static readonly TimeSpan s_waiterExpiry = TimeSpan.FromSeconds(20);

    // Outlasts a change of the conductor.
    private static readonly TimeSpan s_turnExpiry = TimeSpan.FromMinutes(1);

    private Dictionary<(string Key, Revision Revision), long> _firstSeen = [];

    /// <summary>Reads the gate's state without the history, and deletes expired entries.</summary>
    public async Task<AutomationStatus> ReadAsync(CancellationToken cancellationToken)
    {
        // A failed read forgets the ages: owners probably could not renew either.
        var before = _firstSeen;
        _firstSeen = [];
        var asked = time.GetTimestamp();
        var list = await store.ListAsync(new ListRequest(GatePrefix), cancellationToken);
        List<StoredEntry> live = [];
        foreach (var entry in list.Entries)
        {
            var version = (entry.Key, entry.ModRevision);
            var since = _firstSeen[version] = before.GetValueOrDefault(version, time.GetTimestamp());
            var expiry = entry.Key switch
            {
                LockKey => LockExpiry,
                TurnKey => s_turnExpiry,
                _ => s_waiterExpiry,
            };
            if (entry.Key != PauseKey && time.GetElapsedTime(since, asked) > expiry)
            {
                await TryCommitAsync(Transaction.Delete(entry.Key, entry.ModRevision), cancellationToken);
            }
            else
            {
                live.Add(entry);
            }
        }

        return new AutomationStatus(
            live.Where(e => e.Key == PauseKey).Select(ReadPause).FirstOrDefault(),
            live.Where(e => e.Key == LockKey).Select(ReadAction).FirstOrDefault(),
            [.. live.Where(e => e.Key.StartsWith(WaiterPrefix, StringComparison.Ordinal)).Select(ReadAction)],
            Recent: []
        )
        {
            Turn = live.Where(e => e.Key == TurnKey).Select(ReadTurn).FirstOrDefault(),
        };
    }

    /// <summary>Takes the lock, or renews it when it is held under the same ID.</summary>
    /// <returns>The revision since which it has been held without a break; null when another action has it.</returns>
    public async Task<Revision?> TryLockAsync(ActionRecord action, CancellationToken cancellationToken)
    {
        var current = (await store.GetAsync(LockKey, null, cancellationToken)).Entry;
        while (current is null || ReadAction(current).Id == action.Id)
        {
            var transaction = new Transaction(
                [new Condition(LockKey, current?.ModRevision ?? Revision.None)],
                [Operation.Put(LockKey, Serialize(action)), Operation.Delete(WaiterKey(action))]
            );
            var result = await store.CommitAsync(transaction, cancellationToken);
            if (result.Succeeded)
            {
                return current?.CreateRevision ?? result.Revision;
            }

            current = result.Current[0];
        }

        return null;
    }

    public async Task UnlockAsync(ActionRecord action, CancellationToken cancellationToken)
    {
        var current = (await store.GetAsync(LockKey, null, cancellationToken)).Entry;
        while (current is not null && ReadAction(current).Id == action.Id)
        {
            var result = await store.CommitAsync(Transaction.Delete(LockKey, current.ModRevision), cancellationToken);
            current = result.Succeeded ? null : result.Current[0];
        }
    }

    /// <summary>Lists an action as waiting. This reserves no place: blocked maintenance must not delay a repair.</summary>
    public Task AddWaiterAsync(ActionRecord action, CancellationToken cancellationToken) =>
        TryCommitAsync(new Transaction([], [Operation.Put(WaiterKey(action), Serialize(action))]), cancellationToken);

    /// <summary>Pauses automation, or resumes it when <paramref name="pause"/> is null.</summary>
    public async Task SetPauseAsync(AutomationPause? pause, CancellationToken cancellationToken) =>
        await store.CommitAsync(new Transaction([], [WriteOf(pause)]), cancellationToken);

    /// <summary>Replaces the pause by a function of it, without losing another writer's change. Returns the result.</summary>
    public async Task<AutomationPause?> ChangePauseAsync(
        Func<AutomationPause?, AutomationPause?> change,
        CancellationToken cancellationToken
    )
    {
        var current = (await store.GetAsync(PauseKey, null, cancellationToken)).Entry;
        while (true)
        {
            var pause = change(current is null ? null : ReadPause(current));
            var unchanged = new Condition(PauseKey, current?.ModRevision ?? Revision.None);
            var result = await store.CommitAsync(new Transaction([unchanged], [WriteOf(pause)]), cancellationToken);
            if (result.Succeeded)
            {
                return pause;
            }

            current = result.Current[0];
        }
    }

    /// <summary>Writes or renews the reservation, or removes it when <paramref name="turn"/> is null.</summary>
    public async Task SetTurnAsync(TurnReservation? turn, CancellationToken cancellationToken)
    {
        if (turn is not null)
        {
            var json = JsonSerializer.SerializeToUtf8Bytes(turn, DisruptionJson.Default.TurnReservation);
            await store.CommitAsync(new Transaction([], [Operation.Put(TurnKey, json)]), cancellationToken);
        }
        else if ((await store.GetAsync(TurnKey, null, cancellationToken)).Entry is { } entry)
        {
            await store.CommitAsync(Transaction.Delete(TurnKey, entry.ModRevision), cancellationToken);
        }
    }

    public async Task PublishAsync(string machine, ActionRecord[] history, CancellationToken cancellationToken)
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(history, DisruptionJson.Default.ActionRecordArray);
        await store.CommitAsync(new Transaction([], [Operation.Put(HistoryPrefix + machine, json)]), cancellationToken);
    }

    public async Task<IReadOnlyList<ActionRecord>> ReadHistoryAsync(CancellationToken cancellationToken)
    {
        var list = await store.ListAsync(new ListRequest(HistoryPrefix), cancellationToken);
        var type = DisruptionJson.Default.ActionRecordArray;
        return [.. list.Entries.SelectMany(e => DisruptionJson.TryRead(e.Value, type) ?? []).OfType<ActionRecord>()];
    }

    private static Operation WriteOf(AutomationPause? pause) =>
        pause is null
            ? Operation.Delete(PauseKey)
            : Operation.Put(
                PauseKey,
                JsonSerializer.SerializeToUtf8Bytes(pause, DisruptionJson.Default.AutomationPause)
            );

    private static string WaiterKey(ActionRecord action) => $"{WaiterPrefix}{action.Machine}/{action.Action}";

    private static byte[] Serialize(ActionRecord action) =>
        JsonSerializer.SerializeToUtf8Bytes(action, DisruptionJson.Default.ActionRecord);

    private static TurnReservation? ReadTurn(StoredEntry entry) =>
        DisruptionJson.TryRead(entry.Value, DisruptionJson.Default.TurnReservation);

    // An unreadable lock or pause still counts as one.
    private static ActionRecord ReadAction(StoredEntry entry) =>
        DisruptionJson.TryRead(entry.Value, DisruptionJson.Default.ActionRecord)
        ?? new ActionRecord("Unknown", "unknown", "unreadable entry", default, "unknown", Automatic: false);

    private static AutomationPause ReadPause(StoredEntry entry) =>
        DisruptionJson.TryRead(entry.Value, DisruptionJson.Default.AutomationPause)
        ?? new AutomationPause("unreadable entry", default);

    private async Task TryCommitAsync(Transaction transaction, CancellationToken cancellationToken)
    {
        try
        {
            await store.CommitAsync(transaction, cancellationToken);
        }
        catch (StoreUnavailableException)
        {
            // Housekeeping must not block the repair of an etcd that rejects writes. The next round repeats it.
        }
    }
}
