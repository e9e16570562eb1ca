using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Storage;

namespace Trireme.Cluster.Turns;

/// <summary>Passes turns through the disruption gate. It owns the etcd client.</summary>
internal sealed class TurnGate(string conductor, IRevisionedStore store, Func<DisruptionGate> gate, TimeProvider time)
    : IAsyncDisposable
{
    private readonly DisruptionBoard _board = new(store, time);

    /// <summary>The verdict for a turn that cannot affect etcd.</summary>
    public static Verdict Harmless { get; } = Verdict.Allow(VerdictReason.QuorumSafe, "etcd keeps running");

    public IRevisionedStore Store => store;

    /// <summary>The check of a machine itself, just before it acts.</summary>
    /// <remarks>Afterwards the reservation excludes other actions, because a lock cannot outlast a reboot.</remarks>
    public static async Task<Verdict> ConfirmAsync(
        DisruptionGate ownGate,
        MachineRecord machine,
        Rollout rollout,
        CancellationToken cancellationToken
    )
    {
        if (rollout.KeepsEtcdRunning)
        {
            return Harmless;
        }

        var kind = rollout.IsReboot ? DisruptionKind.Reboot : DisruptionKind.Turn;
        var request = new DisruptionRequest(kind, machine, rollout.Cause) { Timeout = TimeSpan.Zero };
        return await ownGate.RunAsync(request, _ => Task.CompletedTask, cancellationToken);
    }

    public async Task<bool> IsPausedAsync(CancellationToken cancellationToken) =>
        (await _board.ReadAsync(cancellationToken)).Paused is not null;

    /// <summary>Reserves a turn under the lock, if the policy allows it now.</summary>
    public async Task<Verdict> TryGrantAsync(
        Rollout rollout,
        Turn turn,
        EtcdMember? member,
        CancellationToken cancellationToken
    )
    {
        var request = DisruptionRequest.ForTurn(turn.Machine, rollout.KeepsEtcdRunning ? null : member, rollout.Cause);
        return await gate().RunAsync(request, stop => ReserveAsync(rollout.With(turn), stop), cancellationToken);
    }

    /// <summary>Renews the reservation of the turn in progress, or removes it if there is none.</summary>
    public Task ReserveAsync(Rollout? rollout, CancellationToken cancellationToken)
    {
        if (rollout?.Current is not { IsInProgress: true } turn)
        {
            return _board.SetTurnAsync(null, cancellationToken);
        }

        var mayBeDown = turn.Phase == TurnPhase.Acting && !rollout.KeepsEtcdRunning;
        var reservation = new TurnReservation(turn.Machine, rollout.Title, conductor, mayBeDown);
        return _board.SetTurnAsync(reservation, cancellationToken);
    }

    public ValueTask DisposeAsync() => store.DisposeAsync();
}
