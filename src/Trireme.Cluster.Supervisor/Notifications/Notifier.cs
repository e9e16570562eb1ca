using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;

namespace Trireme.Cluster.Notifications;

/// <summary>Delivers alerts from one server at a time, without etcd.</summary>
/// <remarks>
/// Each round, every server merges the others' record of deliveries into its own. Of those that answer, the one with
/// the fewest failed attempts sends, and the name breaks a tie. Servers that cannot reach each other all send: a
/// duplicate is better than silence.
/// </remarks>
internal sealed class Notifier(MachineDirectory directory, TimeProvider time, ILogger logger)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    private const int MaxResolvedKept = 50;
    private const int MaxFailingKept = 50;

    private static readonly TimeSpan s_minUpdateInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_maxRetryDelay = TimeSpan.FromMinutes(2);

    // One lost answer must not make a second sender.
    private static readonly TimeSpan s_peerMemory = TimeSpan.FromSeconds(25);

    private readonly Dictionary<string, (NotifierState State, long Seen)> _peers = [];
    private readonly ConcurrentDictionary<string, long> _failedAt = new();
    private string? _saved;
    private long? _finished;

    public NotifierState? State { get; private set; } = NotifierState.Load(directory);

    /// <summary>The state for other servers. Empty if rounds have stopped, so that another server takes over.</summary>
    public string Published =>
        _finished is { } last && time.GetElapsedTime(last) < TimeSpan.FromMinutes(2) ? State?.ToJson() ?? "" : "";

    /// <param name="seen">What this server sees now, without receivers.</param>
    /// <param name="receivers">Where to deliver.</param>
    /// <param name="answers">The states of the other servers that answered.</param>
    /// <param name="cancellationToken">Ends the round.</param>
    public async Task RoundAsync(
        NotifierState seen,
        IReadOnlyList<Receiver> receivers,
        IEnumerable<NotifierState> answers,
        CancellationToken cancellationToken
    )
    {
        foreach (var answer in answers.Where(answer => answer.Machine != seen.Machine))
        {
            _peers[answer.Machine] = (answer, time.GetTimestamp());
        }

        var own = seen with { Receivers = State?.Receivers ?? [] };
        var peers = _peers.Values.Where(p => time.GetElapsedTime(p.Seen) < s_peerMemory).Select(p => p.State).ToList();
        var failures = peers
            .Select(peer => peer.SnapshotFailure)
            .Concat([seen.SnapshotFailure, State?.SnapshotFailure]);
        State = own with
        {
            SnapshotFailure = failures.MaxBy(failure => failure?.Time),
            Receivers = await Task.WhenAll(receivers.Select(r => DeliverAsync(r, own, peers, cancellationToken))),
        };
        _finished = time.GetTimestamp();
        Save(State);
    }

    private static ReceiverState? Find(NotifierState server, Receiver receiver) =>
        server.Receivers.FirstOrDefault(state => state.Id == receiver.Id);

    private async Task<ReceiverState> DeliverAsync(
        Receiver receiver,
        NotifierState own,
        List<NotifierState> peers,
        CancellationToken cancellationToken
    )
    {
        List<NotifierState> servers = [own, .. peers];
        var delivered = servers
            .SelectMany(server => Find(server, receiver)?.Delivered ?? [])
            .GroupBy(delivery => delivery.Alert.Key)
            .ToDictionary(group => group.Key, group => group.MaxBy(delivery => (delivery.Sequence, delivery.Time))!);
        var state = Find(own, receiver) ?? new ReceiverState(receiver.Id, receiver.Name, []);
        var pending = Due(receiver, servers, delivered).ToList();

        // A server sends only to a receiver that it has published, so the others have counted it as a candidate.
        var candidates = servers
            .Where(server => Find(server, receiver) is not null)
            .OrderBy(server => Find(server, receiver)!.Failures)
            .ThenBy(server => server.Machine, StringComparer.Ordinal)
            .ToList();
        var due = pending.FindAll(item =>
            candidates.Find(server => item.Alert.Subject is null || !server.IsLegacy)?.Machine == own.Machine
        );
        if (pending.Count == 0)
        {
            state = state with { Failures = 0 };
        }
        else if (due.Count > 0 && _finished is not null && !IsBackingOff(state))
        {
            var receipts = await Task.WhenAll(due.Select(item => receiver.SendAsync(item, time, cancellationToken)));
            foreach (var item in due.Where((_, index) => receipts[index].IsAccepted))
            {
                if (delivered.GetValueOrDefault(item.Alert.Key)?.IsResolved != item.IsResolved)
                {
                    var status = item.IsResolved ? "resolved" : "firing";
                    logger.LogInformation(
                        "Notified {Receiver}: {Alert} is {Status}",
                        receiver.Name,
                        item.Alert.Key,
                        status
                    );
                }

                delivered[item.Alert.Key] = item;
            }

            // A receiver that limits its rate takes a few alerts at a time. The rest must not wait ever longer.
            var error = receipts.FirstOrDefault(receipt => !receipt.IsAccepted)?.Detail;
            var earlierFailures = receipts.Any(receipt => receipt.IsAccepted) ? 0 : state.Failures;
            state = state with { Failures = error is null ? 0 : earlierFailures + 1, LastError = error };
            if (error is not null)
            {
                _failedAt[receiver.Id] = time.GetTimestamp();
                logger.LogWarning("Failed to notify {Receiver}, will retry: {Error}", receiver.Name, error);
            }
        }

        // Subjects come and go, so their records must not pile up.
        var expired = delivered
            .Values.Where(sent => sent is { IsResolved: true, Alert.Subject: not null })
            .OrderByDescending(sent => sent.Time)
            .Skip(MaxResolvedKept);
        return state with { Delivered = [.. delivered.Values.Except(expired)] };
    }

    private static bool HasSpread(Alert? alert, Delivery last) =>
        alert?.Failing?.Except(last.Alert.Failing ?? []).Any() == true;

    // After a rollback no server would ever report it as gone.
    private static bool IsOfLaterRelease(Alert alert) =>
        alert.Name.StartsWith("Trireme", StringComparison.Ordinal) && !AlertRules.Names.Contains(alert.Name);

    private bool IsBackingOff(ReceiverState state) =>
        state.Failures > 0
        && _failedAt.TryGetValue(state.Id, out var failed)
        && time.GetElapsedTime(failed) < Backoff.Exponential(Interval / 2, s_maxRetryDelay, state.Failures);

    // An alert fires if any server sees it. It is resolved when none does and one has evidence that it is gone.
    private IEnumerable<Delivery> Due(
        Receiver receiver,
        List<NotifierState> servers,
        Dictionary<string, Delivery> delivered
    )
    {
        var now = time.GetUtcNow();
        var firing = servers.SelectMany(server => server.Firing).DistinctBy(a => a.Key).ToDictionary(a => a.Key);
        foreach (var key in firing.Keys.Union(delivered.Keys))
        {
            var alert = firing.GetValueOrDefault(key);
            var last = delivered.GetValueOrDefault(key);
            var sequence = (last?.Sequence ?? 0) + 1;
            if (last is not { IsResolved: false })
            {
                if (alert is not null)
                {
                    yield return new Delivery(alert, receiver.Cluster, false, sequence, now);
                }
            }
            else if (
                alert is null
                && (
                    IsOfLaterRelease(last.Alert)
                    || servers.Any(server => server.Clear.Contains(key) || server.Clear.Contains(last.Alert.Name))
                )
            )
            {
                yield return new Delivery(last.Alert, last.Cluster, true, sequence, now);
            }
            else if (
                (now - last.Time).Duration() >= (HasSpread(alert, last) ? s_minUpdateInterval : receiver.RepeatInterval)
            )
            {
                var failing = alert?.Failing?.Union(last.Alert.Failing ?? []).Take(MaxFailingKept).ToArray();
                var current = (alert ?? last.Alert) with
                {
                    Since = last.Alert.Since,
                    Failing = failing ?? last.Alert.Failing,
                };
                yield return new Delivery(current, last.Cluster, false, sequence, now);
            }
        }
    }

    private void Save(NotifierState state)
    {
        var path = NotifierState.PathIn(directory);
        var json = state.ToJson();
        var isUsed =
            state.Receivers.Length > 0
            || state.SnapshotFailure is not null
            || state.HeartbeatError is not null
            || File.Exists(path);

        // A full disk must not stop notifications; the next round tries again.
        if (isUsed && json != _saved && PrivateFile.TryWrite(path, System.Text.Encoding.UTF8.GetBytes(json)) is null)
        {
            _saved = json;
        }
    }
}
