using Microsoft.Extensions.Logging;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Storage.Etcd;

namespace Trireme.Cluster.Disruptions;

/// <summary>
/// Runs disruptive actions one at a time across the cluster: asks the policy, takes the lock, moves leadership away,
/// asks again, acts, and waits for the member to recover.
/// </summary>
/// <remarks>Use one instance for each operation: requests made from inside an action share that action's lock.</remarks>
internal sealed class DisruptionGate(string machine, Func<GateConnection> connect, TimeProvider time, ILogger logger)
{
    /// <summary>The supervisor sets this environment variable to the cause when it runs a command itself.</summary>
    public const string AutomaticVariable = "TRIREME_AUTOMATIC";

    /// <summary>An action starts at most this long after the probes that allowed it were sent.</summary>
    public static readonly TimeSpan MaxObservationAge = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan s_retryInterval = TimeSpan.FromSeconds(1);

    private string? _enclosingId;

    /// <summary>Whether requests come from automation, and so obey a pause.</summary>
    public bool IsAutomatic { get; init; }

    public Func<Guid> NewId { get; init; } = Guid.NewGuid;

    /// <summary>Where the journal and the pause marker are kept; null to do without them.</summary>
    public MachineDirectory? Directory { get; init; }

    private string? InheritedCause { get; init; }

    // Predictable, because an upgrade passes the lock to the next supervisor and to its child processes.
    private string UpgradeId => $"upgrade/{machine}";

    /// <summary>The gate of a machine that has certificates for etcd.</summary>
    public static DisruptionGate Of(
        MachineDirectory directory,
        MachineConfig config,
        TimeProvider time,
        ILogger logger,
        IReadOnlyList<Uri>? endpoints = null,
        bool isAutomatic = false
    )
    {
        var cause = Environment.GetEnvironmentVariable(AutomaticVariable);
        return new DisruptionGate(config.Name, Connect, time, logger)
        {
            IsAutomatic = isAutomatic || cause is not null,
            InheritedCause = cause,
            Directory = directory,
        };

        GateConnection Connect()
        {
            // The local member comes last: it is the one most likely to be damaged or about to stop.
            var urls = endpoints ?? [.. KnownEndpoints.Load(directory).Members(config.AdvertiseAddress).Reverse()];
            var store = new EtcdStore(EtcdMembers.Options(directory, urls) with { FollowMembers = true }, time);
            return new GateConnection(EtcdMembers.Connect(directory, urls, time), store, time);
        }
    }

    /// <summary>Wraps a client so that its disruptive calls pass through this gate.</summary>
    public IEtcdMembers Guard(IEtcdMembers members, string cause) => new GuardedMembers(members, this, cause);

    /// <summary>Makes requests share the lock of the upgrade that this machine's supervisor is running.</summary>
    public DisruptionGate WithinUpgrade()
    {
        _enclosingId = UpgradeId;
        return this;
    }

    /// <summary>What the policy would say once the lock is free. This permits nothing.</summary>
    public async Task<Verdict> PreviewAsync(DisruptionRequest request, CancellationToken cancellationToken)
    {
        await using var etcd = connect();
        return Decide(request, await etcd.ObserveAsync("", cancellationToken) with { Holder = null });
    }

    /// <summary>Runs the action if the policy allows it within the request's timeout.</summary>
    /// <returns>The last verdict. The action has run if and only if it is allowed.</returns>
    /// <exception cref="MembershipException">The member did not recover after the action.</exception>
    public async Task<Verdict> RunAsync(
        DisruptionRequest request,
        Func<CancellationToken, Task> action,
        CancellationToken cancellationToken
    )
    {
        await using var etcd = connect();
        var id = _enclosingId ?? (request.Kind == DisruptionKind.Upgrade ? UpgradeId : NewId().ToString("N"));
        var record = Describe(request, id);
        var start = time.GetTimestamp();
        while (true)
        {
            var isLastAttempt = time.GetElapsedTime(start) >= request.Timeout;
            var view = await etcd.ObserveAsync(id, cancellationToken);
            var verdict = Decide(request, view);
            record = record with
            {
                Target = request.FindTarget(view.Members)?.Describe() ?? record.Target,
                Reason = verdict.Reason.ToString(),
            };
            if (verdict.IsAllowed)
            {
                await using var held = verdict.NeedsLock ? Hold(etcd, record, cancellationToken) : null;
                verdict = await PrepareAsync(etcd, request, id, held, cancellationToken);
                if (verdict.IsAllowed)
                {
                    await ActAsync(etcd, request, record, action, cancellationToken);
                    return verdict;
                }
            }

            if (verdict.Decision == Decision.Wait && view.IsReadable)
            {
                var waiter = record with { Reason = verdict.Reason.ToString(), Message = verdict.Message };
                await etcd.Board.AddWaiterAsync(waiter, cancellationToken);
            }

            if (verdict.Decision == Decision.Refuse || isLastAttempt)
            {
                return verdict;
            }

            await Task.Delay(s_retryInterval, time, cancellationToken);
        }
    }

    /// <summary>
    /// Continues the upgrade that the previous supervisor began. This keeps the lock but does not wait for it: the new
    /// binary is running already, and its health check and rollback must work without etcd.
    /// </summary>
    public async Task ResumeUpgradeAsync(
        DisruptionRequest request,
        Func<CancellationToken, Task> action,
        CancellationToken cancellationToken
    )
    {
        await using var etcd = connect();
        var record = Describe(request, UpgradeId) with { Target = machine };
        await using var held = Hold(etcd, record, cancellationToken);
        await ActAsync(etcd, request, record, action, cancellationToken);
    }

    private ActionRecord Describe(DisruptionRequest request, string id) =>
        new(
            request.Kind.ToString(),
            request.Target.PeerUrl.Host,
            InheritedCause ?? request.Cause,
            time.GetUtcNow(),
            machine,
            IsAutomatic
        )
        {
            Id = id,
        };

    private Verdict Decide(DisruptionRequest request, ClusterView view)
    {
        var wasPaused = !view.IsReadable && Directory is not null && PauseMarker.IsSet(Directory);

        // A pause stops new actions, not the remaining steps of one that has begun.
        var isNested = _enclosingId is not null;
        var isPaused = !isNested && (view.IsPaused || wasPaused);

        // An upgrade's restart of etcd is unattended. A rejoin's removal was already judged with the rejoin.
        var isUnattended = isNested ? _enclosingId == UpgradeId : IsAutomatic;

        // A machine that comes back from its reboot with damaged data must be able to replace its own member.
        var isOwnRepair =
            request.Kind == DisruptionKind.Remove
            && view.Turn?.Machine == machine
            && request.FindTarget(view.Members)?.Describe() == machine;
        var turn = isOwnRepair ? null : view.Turn;
        return DisruptionPolicy.Decide(request, isUnattended, view with { IsPaused = isPaused, Turn = turn });
    }

    private HeldLock Hold(GateConnection etcd, ActionRecord record, CancellationToken cancellationToken)
    {
        var isNested = _enclosingId is not null;
        return new HeldLock(etcd.Board, record, () => !isNested && !IsHandedOver(record, cancellationToken), time);
    }

    private bool IsHandedOver(ActionRecord record, CancellationToken cancellationToken) =>
        record.Id == UpgradeId && cancellationToken.IsCancellationRequested;

    private async Task<Verdict> PrepareAsync(
        GateConnection etcd,
        DisruptionRequest request,
        string id,
        HeldLock? held,
        CancellationToken cancellationToken
    )
    {
        var notLocked = Verdict.Wait(VerdictReason.Locked, "the disruption lock could not be confirmed in time");
        var heldSince = held is null ? null : await held.TryAcquireAsync(cancellationToken);
        if (held is not null && heldSince is null)
        {
            return notLocked;
        }

        var view = await etcd.ObserveCaughtUpAsync(id, cancellationToken);
        if (Decide(request, view).IsAllowed && NextLeader(request, view) is { } leader)
        {
            await TryMoveLeaderAsync(etcd, leader, cancellationToken);
            view = await etcd.ObserveCaughtUpAsync(id, cancellationToken);
        }

        var verdict = Decide(request, view);
        if (!verdict.IsAllowed || !verdict.NeedsLock)
        {
            return verdict;
        }

        // The observation is only valid if nobody else could act since it was made.
        var wasHeldThroughout = held is not null && await held.TryAcquireAsync(cancellationToken) == heldSince;
        var isFresh = time.GetElapsedTime(view.ObservedAt) < MaxObservationAge;
        return wasHeldThroughout && isFresh ? verdict : notLocked;
    }

    private static EtcdMember? NextLeader(DisruptionRequest request, ClusterView view) =>
        request.Kind
            is DisruptionKind.MoveLeader
                or DisruptionKind.Upgrade
                or DisruptionKind.Storage
                or DisruptionKind.Turn
            ? null
            : MembershipPlanner.HeirOf(request.FindTarget(view.Members), [.. view.Members.Where(view.IsAvailable)]);

    private async Task TryMoveLeaderAsync(GateConnection etcd, EtcdMember leader, CancellationToken cancellationToken)
    {
        try
        {
            await etcd.Members.MoveLeaderAsync(leader.Id, cancellationToken);
        }
        catch (MembershipException error)
        {
            // A leader too broken to step down must still be repairable; that costs one election.
            logger.LogWarning("Could not move etcd leadership to {Member}: {Error}", leader.Describe(), error.Message);
        }
    }

    private async Task ActAsync(
        GateConnection etcd,
        DisruptionRequest request,
        ActionRecord record,
        Func<CancellationToken, Task> action,
        CancellationToken cancellationToken
    )
    {
        var enclosing = _enclosingId;

        // A turn has only begun here. Its machine records how it ends.
        var isRecorded = enclosing is null && request.Kind is not (DisruptionKind.Turn or DisruptionKind.Reboot);
        var journal = Directory is null || !isRecorded ? null : new ActionJournal(Directory, time);
        logger.LogInformation("Starting {Action} of {Target}: {Cause}", record.Action, record.Target, record.Cause);
        _enclosingId = record.Id;
        try
        {
            await action(cancellationToken);

            // The other kinds only return once etcd or the upgrade's health check has confirmed them.
            if (request.Kind is DisruptionKind.Restart or DisruptionKind.Rotate or DisruptionKind.Defragment)
            {
                await etcd.AwaitRecoveryAsync(request, cancellationToken);
            }

            journal?.Record(record with { Message = "done" });
        }
        catch (Exception error) when (!IsHandedOver(record, cancellationToken))
        {
            journal?.Record(record with { Message = $"failed: {error.Message}" });
            throw;
        }
        finally
        {
            _enclosingId = enclosing;
        }
    }
}
