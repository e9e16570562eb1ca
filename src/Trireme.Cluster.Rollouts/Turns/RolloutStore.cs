using System.Globalization;
using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Authorities;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Upgrades;
using Trireme.Primitives;

namespace Trireme.Cluster.Turns;

/// <summary>The record, its ConfigMap's resource version if it exists, and the revision of the read.</summary>
internal sealed record StoredRollouts(RolloutRecord Record, string? Version, long Revision);

/// <summary>Keeps rollouts in a ConfigMap that nodes may read and administrators may write.</summary>
public sealed class RolloutStore(IApiClient client)
{
    private const string Key = "rollouts";

    private static readonly ListOptions s_byName = new() { FieldSelector = $"metadata.name={JoinRoles.RolloutName}" };
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_followInterval = TimeSpan.FromSeconds(5);

    /// <summary>The latest rollout of any kind; null if there is none.</summary>
    public async Task<Rollout?> ReadAsync(CancellationToken cancellationToken) =>
        (await LoadAsync(cancellationToken)).Record.Latest;

    /// <summary>Hands a rollout to the servers.</summary>
    /// <exception cref="PhaseException">Another rollout, an upgrade or a CA rotation is in progress.</exception>
    public async Task StartAsync(Rollout rollout, CancellationToken cancellationToken)
    {
        while (await LoadAsync(cancellationToken) is var stored && stored.Record.Latest?.Id != rollout.Id)
        {
            if (await FindConflictAsync(stored.Record, cancellationToken) is { } conflict)
            {
                throw new PhaseException($"Cannot start the {rollout.Title}: {conflict}. See 'trireme status'");
            }

            if (await TryWriteAsync(stored, stored.Record.Start(rollout, stored.Revision), cancellationToken))
            {
                return;
            }
        }
    }

    /// <summary>Asks the servers to stop the active rollout. A machine that is acting finishes its turn.</summary>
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

    /// <summary>A read for display, which may be stale without a quorum.</summary>
    internal async Task<RolloutRecord> PeekAsync(CancellationToken cancellationToken) =>
        RecordIn(await client.FindAsync<ConfigMap>(JoinMaterial.System, JoinRoles.RolloutName, cancellationToken));

    internal async Task<StoredRollouts> LoadAsync(CancellationToken cancellationToken)
    {
        var list = await client.Confirmed().ListAsync<ConfigMap>(JoinMaterial.System, s_byName, cancellationToken);
        var map = list.Items.FirstOrDefault();
        var revision = long.Parse(list.Metadata.ResourceVersion!, CultureInfo.InvariantCulture);
        return new StoredRollouts(RecordIn(map), map?.Metadata.ResourceVersion, revision);
    }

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
    internal async Task<bool> TryWriteAsync(
        StoredRollouts before,
        RolloutRecord record,
        CancellationToken cancellationToken
    )
    {
        var map = new ConfigMap
        {
            Metadata = new()
            {
                Namespace = JoinMaterial.System,
                Name = JoinRoles.RolloutName,
                ResourceVersion = before.Version,
            },
            Data = new() { [Key] = record.ToJson() },
        };
        try
        {
            await (
                before.Version is null
                    ? client.CreateAsync(map, cancellationToken)
                    : client.UpdateAsync(map, cancellationToken)
            );
            return true;
        }
        catch (ApiException error) when (error.IsConflict || error.IsAlreadyExists)
        {
            return false;
        }
    }

    /// <summary>Returns when the record has changed after a revision, or at the timeout.</summary>
    internal async Task WaitForChangeAsync(
        long revision,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellationToken);
        var options = s_byName with { ResourceVersion = revision.ToString(CultureInfo.InvariantCulture) };
        try
        {
            await foreach (var change in client.WatchAsync<ConfigMap>(JoinMaterial.System, options, stop.Token))
            {
                if (change.Type != WatchEventType.Bookmark)
                {
                    return;
                }
            }

            // A server that is shutting down ends every watch at once.
            await Task.Delay(s_retryInterval, time, stop.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // Nothing has changed.
        }
    }

    /// <summary>Why no rollout can start now; null if one can.</summary>
    internal async Task<string?> FindConflictAsync(RolloutRecord record, CancellationToken cancellationToken) =>
        record.Latest is { IsActive: true } active
            ? $"a {active.Title} is in progress"
            : await FindMaintenanceAsync(cancellationToken);

    /// <summary>Describes an upgrade or CA rotation that is in progress.</summary>
    internal async Task<string?> FindMaintenanceAsync(CancellationToken cancellationToken)
    {
        if (
            await new UpgradeOrders(client.Confirmed()).ReadAsync(cancellationToken) is
            { Order.State: UpgradeState.Rolling }
        )
        {
            return "an upgrade is in progress";
        }

        var rotation = await new AuthorityRecord(client.Confirmed()).ReadAsync(cancellationToken);
        return rotation?.Plan.IsSettled == false ? "a CA rotation is in progress" : null;
    }

    private static RolloutRecord RecordIn(ConfigMap? map) => RolloutRecord.Parse(map?.Data?.GetValueOrDefault(Key));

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
