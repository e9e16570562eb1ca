using Microsoft.Extensions.Logging;
using Trireme.Cluster.Membership;
using Trireme.Primitives;

namespace Trireme.Cluster.Disruptions;

/// <summary>Shares the gate's state between one machine and the cluster.</summary>
public sealed class Automation(MachineDirectory directory, MachineConfig config, TimeProvider time)
{
    private static readonly TimeSpan s_syncInterval = TimeSpan.FromSeconds(5);

    private readonly ActionJournal _journal = new(directory, time);

    /// <summary>Pauses automation, or resumes it when <paramref name="pause"/> is null.</summary>
    /// <returns>The action that is running now, which a pause does not interrupt.</returns>
    public async Task<ActionRecord?> SetPauseAsync(AutomationPause? pause, CancellationToken cancellationToken)
    {
        await using var store = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
        var board = new DisruptionBoard(store, time);
        var stored = await board.ChangePauseAsync(before => Replace(before, pause), cancellationToken);
        PauseMarker.Set(directory, stored is not null, stored?.Shutdown);
        return (await board.ReadAsync(cancellationToken)).Holder;
    }

    /// <summary>The cluster's state, with the newest action first.</summary>
    public async Task<AutomationStatus> ReadAsync(CancellationToken cancellationToken)
    {
        await using var store = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
        var board = new DisruptionBoard(store, time);
        var history = (await board.ReadHistoryAsync(cancellationToken)).Union(_journal.Read(config.Name));
        return await board.ReadAsync(cancellationToken) with
        {
            Recent = [.. history.OrderByDescending(action => action.Time).Take(ActionJournal.Capacity)],
        };
    }

    /// <summary>What this machine knows without etcd.</summary>
    public AutomationStatus ReadLocal()
    {
        var pause =
            config.HoldsStore && PauseMarker.Since(directory) is { } since
                ? new AutomationPause("last known state", since) { Shutdown = PauseMarker.ShutdownIn(directory) }
                : null;
        return new AutomationStatus(pause, null, [], [.. Enumerable.Reverse(_journal.Read(config.Name))]);
    }

    /// <summary>Only resuming cancels a shutdown.</summary>
    internal static AutomationPause? Replace(AutomationPause? before, AutomationPause? wanted) =>
        wanted is not null && before?.Shutdown is { } order
            ? wanted with
            {
                Shutdown = order with { KeepsPause = true },
            }
            : wanted;

    /// <summary>Until cancelled: expires abandoned entries, copies the pause to disk and publishes the journal.</summary>
    internal async Task SyncAsync(Action<AutomationStatus?> report, ILogger logger, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await using var store = EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time);
                await SyncAsync(new DisruptionBoard(store, time), report, cancellationToken);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                report(null);
                logger.LogDebug("The disruption gate's state is unavailable: {Error}", error.Message);
            }

            await Polling.NextAsync(s_syncInterval, time, cancellationToken);
        }
    }

    private async Task SyncAsync(
        DisruptionBoard board,
        Action<AutomationStatus?> report,
        CancellationToken cancellationToken
    )
    {
        ActionRecord[] published = [];
        while (true)
        {
            var state = await board.ReadAsync(cancellationToken);
            try
            {
                PauseMarker.Set(directory, state.Paused is not null, state.Paused?.Shutdown);
            }
            finally
            {
                report(state);
            }

            var history = _journal.Read(config.Name);
            if (!history.SequenceEqual(published))
            {
                await board.PublishAsync(config.Name, history, cancellationToken);
                published = history;
            }

            await Polling.NextAsync(
                state.Paused?.Shutdown is null ? s_syncInterval : Polling.Tick,
                time,
                cancellationToken
            );
        }
    }
}
