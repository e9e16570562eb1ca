using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Elects the server to which a provider routes the virtual IP, and tells the provider through a program.</summary>
/// <remarks>Each run is recorded before it starts, so a server without a quorum starts none.</remarks>
internal sealed class FloatingAddress(MachineConfig config, IApiClient client, TimeProvider time, ILogger logger)
{
    private const int MaxFailures = 2;
    private const int MaxErrorLength = 300;

    private static readonly TimeSpan s_retry = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_firstRepeat = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_longestRepeat = TimeSpan.FromMinutes(30);
    private static readonly TimeSpan s_takeoverTimeout = TimeSpan.FromSeconds(20);

    private volatile TaskCompletionSource _withdrawal = new();

    // A reboot, a shutdown and a dead ingress can overlap.
    private int _reasonsToStayAway;
    private long? _yieldedAt;

    public static TimeSpan ProgramTimeout { get; } = TimeSpan.FromMinutes(2);

    /// <summary>Runs the program, which succeeds once the provider routes the address here.</summary>
    public required Func<CancellationToken, Task<ProcessResult>> MoveAsync { get; init; }

    /// <summary>Whether the API server at another server's address is ready.</summary>
    public required Func<IPAddress, bool> IsReady { get; init; }

    /// <summary>Is told of each attempt to take the address, with its error.</summary>
    public Action<string?> Attempted { get; init; } = static _ => { };

    private bool IsAway => Volatile.Read(ref _reasonsToStayAway) > 0;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var withdrawal = _withdrawal = new(TaskCreationOptions.RunContinuationsAsynchronously);
            if (!IsAway)
            {
                await CampaignAsync(withdrawal, cancellationToken);
            }

            await Task.Delay(s_pause, time, cancellationToken);
        }
    }

    /// <summary>Lets another server take the address, and stays out of the election during an action.</summary>
    public async Task WithoutAddressAsync(Func<Task> action, CancellationToken cancellationToken)
    {
        try
        {
            await LeaveAsync(FloatingRecord.Spacing + ProgramTimeout, cancellationToken);
            await action();
        }
        finally
        {
            Interlocked.Decrement(ref _reasonsToStayAway);
        }
    }

    /// <summary>Leaves the address to other servers whenever a condition holds, until cancelled.</summary>
    public async Task YieldWhileAsync(Func<bool> shouldYield, CancellationToken cancellationToken)
    {
        while (true)
        {
            await UntilAsync(true);
            await WithoutAddressAsync(() => UntilAsync(false), cancellationToken);
        }

        async Task UntilAsync(bool wanted)
        {
            while (shouldYield() != wanted)
            {
                await Polling.NextAsync(Polling.Tick, time, cancellationToken);
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
    }

    /// <summary>Leaves the election, and waits for a successor if this server has the address.</summary>
    /// <param name="moveTimeout">How much longer to wait for a successor that is delayed or at work.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    public async Task LeaveAsync(TimeSpan moveTimeout, CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _reasonsToStayAway);
        var (started, isHolder, isMoving) = (time.GetTimestamp(), false, false);
        while (time.GetElapsedTime(started) < s_takeoverTimeout + (isMoving ? moveTimeout : default))
        {
            try
            {
                var record = await ReadAsync(client, cancellationToken);
                var isOwn = record.Server == config.Name;
                isHolder |= isOwn;
                isMoving |= !isOwn || record.WaitAt(time.GetUtcNow()) > TimeSpan.Zero;
                if (isOwn && record.Holder is not null)
                {
                    await UpdateAsync(client, latest => latest with { Holder = null }, cancellationToken);
                }

                _withdrawal.TrySetResult();
                if (!isHolder || (!isOwn && record.Holder is not null))
                {
                    return;
                }
            }
            catch (Exception error) when (ExpectedFailure.Is(error) && !cancellationToken.IsCancellationRequested)
            {
                logger.LogDebug("Failed to hand over the virtual IP: {Reason}", error.Message);
            }

            await Task.Delay(Polling.Tick / 2, time, cancellationToken);
        }

        _withdrawal.TrySetResult();
        logger.LogWarning("No other server has taken the virtual IP");
    }

    private static async Task<FloatingRecord> ReadAsync(IApiClient api, CancellationToken cancellationToken) =>
        FloatingRecord.Of(await FindAsync(api, cancellationToken));

    private static Task<ConfigMap?> FindAsync(IApiClient api, CancellationToken cancellationToken) =>
        api.Confirmed().FindAsync<ConfigMap>(FloatingRecord.Namespace, FloatingRecord.Name, cancellationToken);

    private static async Task UpdateAsync(
        IApiClient api,
        Func<FloatingRecord, FloatingRecord> change,
        CancellationToken cancellationToken
    )
    {
        var found = await FindAsync(api, cancellationToken);
        var map = found
            ?? new ConfigMap
            {
                Metadata = new() { Namespace = FloatingRecord.Namespace, Name = FloatingRecord.Name },
            };
        map.Data = change(FloatingRecord.Of(found)).ToData();
        await (found is null ? api.CreateAsync(map, cancellationToken) : api.UpdateAsync(map, cancellationToken));
    }

    private async Task CampaignAsync(TaskCompletionSource withdrawal, CancellationToken cancellationToken)
    {
        var options = new LeaderElectionOptions
        {
            Name = FloatingRecord.Name,

            // The next supervisor of this server continues without waiting for the Lease to expire.
            Identity = config.Name,

            // Outlasts an etcd election, because a provider may need a minute for each move.
            LeaseDuration = TimeSpan.FromSeconds(8),
            RenewDeadline = TimeSpan.FromSeconds(6),
            RetryPeriod = TimeSpan.FromSeconds(2),
        };
        var elector = new LeaderElector(client, options, logger, time);
        using var campaign = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var running = elector.RunAsync(LeadThenWithdrawAsync, campaign.Token);
        await Task.WhenAny(running, withdrawal.Task);
        await campaign.CancelAsync();
        await running;

        async Task LeadThenWithdrawAsync(CancellationToken stop)
        {
            await LeadAsync(client.InTerm(() => elector.Term), stop);
            withdrawal.TrySetResult();
        }
    }

    /// <summary>Returns when another server should have its turn.</summary>
    private async Task LeadAsync(IApiClient api, CancellationToken cancellationToken)
    {
        // Repeats undo a predecessor's late request, and show a server that has lost its way to the provider.
        var repeats = new Backoff(s_firstRepeat, s_longestRepeat);
        for (var failures = 0; failures < MaxFailures; )
        {
            var delay = s_retry;
            try
            {
                var record = await ReadAsync(api, cancellationToken);
                if (ShouldYieldTo(record))
                {
                    return;
                }

                // The address still works if only the provider's API is down, and a move would break connections.
                var isPatient = failures == 0 && record.Server == config.Name && record.Holder is not null;
                var hasMoved = await AttemptAsync(api, record, isPatient, cancellationToken);
                var retry = isPatient ? FloatingRecord.Spacing : s_retry;
                (failures, delay) = hasMoved ? (0, repeats.Next()) : (failures + 1, retry);
            }
            catch (Exception error) when (ExpectedFailure.Is(error))
            {
                logger.LogDebug("Failed to record the floating IP: {Reason}", error.Message);
            }

            await Task.Delay(failures < MaxFailures ? delay : TimeSpan.Zero, time, cancellationToken);
        }
    }

    // A holder that only restarted, or lost the Lease in an API outage, gets one chance to keep its clients.
    private bool ShouldYieldTo(FloatingRecord record)
    {
        var isHolderAlive = record.Server != config.Name && record.Holder is { } holder && IsReady(holder);
        var hadChance = _yieldedAt is { } yielded && time.GetElapsedTime(yielded) < s_pause * 3;
        _yieldedAt = isHolderAlive && !hadChance ? time.GetTimestamp() : _yieldedAt;
        return isHolderAlive && !hadChance;
    }

    private async Task<bool> AttemptAsync(
        IApiClient api,
        FloatingRecord before,
        bool staysOnFailure,
        CancellationToken cancellationToken
    )
    {
        if (before.WaitAt(time.GetUtcNow()) is { Ticks: > 0 } wait)
        {
            logger.LogWarning("The rate limit delays virtualIPProgram by {Seconds:0} s", wait.TotalSeconds);
            await Task.Delay(wait, time, cancellationToken);
        }

        await UpdateAsync(api, record => record.Begin(config.Name, time.GetUtcNow()), cancellationToken);
        var result = await MoveAsync(cancellationToken);
        var error = result.LastErrorLine is { } line
            ? string.Concat(SecretPatterns.Redact(line).Take(MaxErrorLength))
            : null;
        if (error is not null || before.Server != config.Name || before.Holder is null)
        {
            Attempted(error);
        }

        await UpdateAsync(
            api,
            record =>
                record with
                {
                    Holder = (error is null || staysOnFailure) && !IsAway ? config.AdvertiseAddress : null,
                    Error = error is null ? null : $"virtualIPProgram failed on {config.Name}: {error}",
                },
            cancellationToken
        );
        return result.Succeeded;
    }
}
