using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Cluster.Turns;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Settings;

/// <summary>Keeps a machine on the cluster's settings: harmless changes at once, and others in its turn.</summary>
internal sealed class SettingsFollower(LocalSettings local, ISettingsTarget target, TimeProvider time, ILogger logger)
    : ITurnAction
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_reportInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_fetchTimeout = TimeSpan.FromMinutes(1);

    private readonly SettingsApplier _applier = new(local, target, logger);
    private Task _lastChange = Task.CompletedTask;
    private volatile ISettingsChannel? _channel;

    public string Kind => Rollout.Settings;

    public TurnRequest? Request { get; private set; }

    /// <summary>Follows the settings until cancelled. Turns wait until this runs.</summary>
    /// <param name="channel">The source of the settings.</param>
    /// <param name="role">The role whose settings the channel carries.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task FollowAsync(ISettingsChannel channel, MachineRole role, CancellationToken cancellationToken)
    {
        _channel = channel;
        var changes = new ChangeGate(TimeSpan.FromMinutes(1), time);
        try
        {
            await Loops.RunTogetherAsync(
                cancellationToken,
                stop => RepeatAsync(s_poll, SyncAsync, stop),
                stop => RepeatAsync(s_reportInterval, token => ExclusivelyAsync(() => ReportChangesAsync(token)), stop)
            );
        }
        finally
        {
            _channel = null;
        }

        async Task SyncAsync(CancellationToken stop)
        {
            SettingsRecord? record = null;
            await ExclusivelyAsync(async () =>
            {
                await _applier.RecoverAsync(stop);
                record = await channel.ReadAsync(stop);

                if (record is not null && local.Config.Role == role)
                {
                    await ExpectAsync(record, stop);
                }

                // After a change of role the supervisor restarts, and gets the right channel.
                var isBehind = record is { Pending: null } && local.Config.Role == role && !local.Has(record.Current);
                Request = isBehind ? await CatchUpAsync(record!.Current, stop) : null;
                await ReportAsync(stop);
            });
            await channel.WaitForChangeAsync(record, stop);
        }

        async Task ReportChangesAsync(CancellationToken stop)
        {
            if (!changes.IsUnchanged(local.Stamp()))
            {
                await ReportAsync(stop);
                changes.Settle();
            }
        }

        Task ReportAsync(CancellationToken stop)
        {
            local.RestoreMissingFiles();
            return channel.ReportAsync(local.Report(), stop);
        }
    }

    public async Task<TurnOutcome> RunAsync(TurnContext turn, CancellationToken cancellationToken)
    {
        ISettingsChannel? channel;
        while ((channel = _channel) is null)
        {
            await Task.Delay(s_poll, time, cancellationToken);
        }

        string? error = null;
        await ExclusivelyAsync(async () =>
        {
            await _applier.RecoverAsync(cancellationToken);
            if (turn.IsResumed && local.Load().Failure is { } failure && failure.Id == turn.Argument)
            {
                error = failure.Reason;
                return;
            }

            if (await FetchAsync(channel, turn.Argument, cancellationToken) is not { } revision)
            {
                error = "it did not receive the settings";
                return;
            }

            error = local.Has(revision) ? null : await _applier.ApplyAsync(revision, cancellationToken);
            Request = null;

            // An undo takes back a virtual IP that this server may have given up.
            if (error is not null)
            {
                await TryAsync(stop => ExpectAgainAsync(channel, stop), cancellationToken);
            }

            await TryAsync(stop => channel.ReportAsync(local.Report(), stop), cancellationToken);
        });
        return error is null ? TurnOutcome.Done : TurnOutcome.Failed(error);
    }

    public Task FinishAsync(Rollout ended, IApiClient admin, CancellationToken cancellationToken) =>
        SettingsPublisher.SettleAsync(admin, ended.Argument, ended, cancellationToken);

    private async Task ExpectAgainAsync(ISettingsChannel channel, CancellationToken cancellationToken)
    {
        if (await channel.ReadAsync(cancellationToken) is { Pending: null } record)
        {
            await ExpectAsync(record, cancellationToken);
        }
    }

    private Task ExpectAsync(SettingsRecord record, CancellationToken cancellationToken)
    {
        const string Key = MachineConfig.VirtualIPKey;
        var next = record.Pending ?? record.Current;
        var differs = next.Values.GetValueOrDefault(Key) != local.Load().Values.GetValueOrDefault(Key);
        var config = differs ? local.Plan(next).Config : null;
        return target.ExpectVirtualIPAsync(config, isCommitted: record.Pending is null, cancellationToken);
    }

    private async Task<TurnRequest?> CatchUpAsync(SettingsRevision revision, CancellationToken cancellationToken)
    {
        var plan = local.Plan(revision);
        if (plan.NeedsTurn)
        {
            return new($"settings revision {revision.Number}", revision.Id)
            {
                KeepsEtcdRunning = !plan.Changed.Exists(setting => setting.Restarts.Contains("etcd")),
            };
        }

        await _applier.ApplyAsync(revision, cancellationToken);
        return null;
    }

    // A turn can arrive before the revision does.
    private async Task<SettingsRevision?> FetchAsync(
        ISettingsChannel channel,
        string id,
        CancellationToken cancellationToken
    )
    {
        var started = time.GetTimestamp();
        while (true)
        {
            SettingsRevision? revision = null;
            await TryAsync(async stop => revision = (await channel.ReadAsync(stop))?.Find(id), cancellationToken);
            if (revision is not null || time.GetElapsedTime(started) > s_fetchTimeout)
            {
                return revision;
            }

            await Task.Delay(s_poll, time, cancellationToken);
        }
    }

    private async Task RepeatAsync(
        TimeSpan pause,
        Func<CancellationToken, Task> round,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            await Polling.NextAsync(
                await TryAsync(round, cancellationToken) ? pause : s_retry,
                time,
                cancellationToken
            );
        }
    }

    // A damaged file needs the operator, and so becomes a fault of the supervisor's loop. An outage does not.
    private async Task<bool> TryAsync(Func<CancellationToken, Task> attempt, CancellationToken cancellationToken)
    {
        try
        {
            await attempt(cancellationToken);
            return true;
        }
        catch (Exception e) when (ExpectedFailure.Is(e) && e is not ConfigurationException)
        {
            logger.LogDebug("Cannot reach the cluster's settings: {Error}", e.Message);
            return false;
        }
    }

    private async Task ExclusivelyAsync(Func<Task> action)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await Interlocked.Exchange(ref _lastChange, done.Task);
        try
        {
            await action();
        }
        finally
        {
            done.SetResult();
        }
    }
}
