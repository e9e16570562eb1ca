using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Channels;
using Trireme.Primitives;

namespace Trireme.Cluster.Turns;

/// <summary>The record, its ConfigMap's resource version if it exists, and the revision of the read.</summary>
internal sealed record StoredRollouts(RolloutRecord Record, string? Version, long Revision);

/// <summary>Keeps rollouts in a ConfigMap that nodes may read and administrators may write.</summary>
public sealed class RolloutStore(IApiClient client)
{
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_followInterval = TimeSpan.FromSeconds(5);

    private readonly TopicReader _reader = new(RolloutTopic.Turns, client.Confirmed());

    /// <summary>The latest reboot or settings rollout; null if there is none.</summary>
    public async Task<Rollout?> ReadAsync(CancellationToken cancellationToken) =>
        (await LoadAsync(cancellationToken)).Record.Latest;

    /// <summary>Hands a rollout to the servers.</summary>
    /// <exception cref="PhaseException">Another rollout is in progress.</exception>
    public async Task StartAsync(Rollout rollout, CancellationToken cancellationToken)
    {
        while (await LoadAllAsync(cancellationToken) is var all && all.Record.Latest?.Id != rollout.Id)
        {
            all.RequireIdle(rollout.Title);
            var stored = all.Stored;
            if (await TryWriteAsync(stored, stored.Record.Start(rollout, stored.Revision), cancellationToken))
            {
                return;
            }
        }
    }

    /// <summary>Asks the servers to stop the reboot or settings rollout. A machine that is acting finishes its turn.</summary>
    public Task CancelAsync(CancellationToken cancellationToken) =>
        ChangeAsync(
            record =>
                record.Latest is { IsActive: true } active
                    ? record.Update(active with { IsCancelling = true })
                    : record,
            cancellationToken
        );

    /// <summary>Reports progress, through outages of the API, and returns the rollout once it has ended.</summary>
    /// <exception cref="PhaseException">The rollout is gone, or the API stayed away for its timeout.</exception>
    public async Task<Rollout> FollowAsync(
        string id,
        Action<string> progress,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var (lastRead, timeoutSeconds) = (time.GetTimestamp(), Rollout.DefaultTimeoutSeconds);
        var isOutageShown = false;
        Dictionary<string, string> shown = [];
        while (true)
        {
            try
            {
                var stored = await LoadAsync(cancellationToken);
                var rollout = Array.Find([stored.Record.Latest, stored.Record.Previous], r => r?.Id == id)
                    ?? throw new PhaseException("The rollout was deleted or replaced. See 'trireme status'");
                (lastRead, timeoutSeconds, isOutageShown) = (time.GetTimestamp(), rollout.TimeoutSeconds, false);
                ShowChanges(rollout, shown, progress);
                if (!rollout.IsActive)
                {
                    return rollout;
                }

                await WaitForChangeAsync(stored.Revision, s_followInterval, time, cancellationToken);
            }
            catch (Exception error) when (IsOutage(error))
            {
                var outage = time.GetElapsedTime(lastRead);
                if (outage.TotalSeconds > timeoutSeconds)
                {
                    throw new PhaseException($"The API has not come back: {error.Message}. Check the servers", error);
                }

                if (!isOutageShown && outage > 2 * s_followInterval)
                {
                    isOutageShown = true;
                    progress("Waiting for the API");
                }

                await Task.Delay(s_retryInterval, time, cancellationToken);
            }
        }
    }

    /// <summary>Adds the upgrade order and the CA plan to a record.</summary>
    internal static async Task<RolloutSet> AddAsync(
        StoredRollouts stored,
        IApiClient reader,
        CancellationToken cancellationToken
    ) =>
        new(
            stored,
            await RolloutTopic.Upgrade.FindAsync(reader, cancellationToken),
            await RolloutTopic.Rotation.FindAsync(reader, cancellationToken)
        );

    /// <summary>A read for display, which may be stale without a quorum.</summary>
    internal async Task<RolloutRecord> PeekAsync(CancellationToken cancellationToken) =>
        RecordIn(await RolloutTopic.Turns.FindAsync(client, cancellationToken));

    /// <inheritdoc cref="PeekAsync"/>
    internal async Task<RolloutSet> PeekAllAsync(CancellationToken cancellationToken) =>
        await AddAsync(new(await PeekAsync(cancellationToken), null, 0), client, cancellationToken);

    internal async Task<StoredRollouts> LoadAsync(CancellationToken cancellationToken)
    {
        var (map, revision) = await _reader.ListAsync(cancellationToken);
        return new StoredRollouts(RecordIn(map), map?.Metadata.ResourceVersion, revision);
    }

    internal async Task<RolloutSet> LoadAllAsync(CancellationToken cancellationToken) =>
        await AddAsync(await LoadAsync(cancellationToken), client.Confirmed(), cancellationToken);

    internal async Task<RolloutRecord> ChangeAsync(
        Func<RolloutRecord, RolloutRecord> change,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var stored = await LoadAsync(cancellationToken);
            var changed = change(stored.Record);
            if (changed == stored.Record || await TryWriteAsync(stored, changed, cancellationToken))
            {
                return changed;
            }
        }
    }

    /// <returns>False if the record has changed since it was read.</returns>
    internal Task<bool> TryWriteAsync(
        StoredRollouts before,
        RolloutRecord record,
        CancellationToken cancellationToken
    ) => RolloutTopic.Turns.TryWriteAsync(client, before.Version, record.ToJson(), cancellationToken);

    /// <inheritdoc cref="TopicReader.WaitForChangeAsync"/>
    internal Task WaitForChangeAsync(
        long revision,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    ) => _reader.WaitForChangeAsync(revision, timeout, time, cancellationToken);

    private static RolloutRecord RecordIn(ConfigMap? map) => RolloutRecord.Parse(RolloutTopic.Turns.TextIn(map));

    private static bool IsOutage(Exception error) =>
        ExpectedFailure.Is(error)
        && error
            is not (PhaseException or ApiException { Code: HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden });

    private static void ShowChanges(Rollout rollout, Dictionary<string, string> shown, Action<string> progress)
    {
        foreach (var turn in rollout.Turns.Where(turn => turn is not { Phase: TurnPhase.Waiting, Message: null }))
        {
            var line = TerminalText.Escape($"{turn.Machine}: {rollout.Describe(turn)}");
            if (shown.GetValueOrDefault(turn.Machine) != line)
            {
                shown[turn.Machine] = line;
                progress(line);
            }
        }
    }
}
