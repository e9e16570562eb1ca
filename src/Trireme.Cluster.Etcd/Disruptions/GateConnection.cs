using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.Cluster.Disruptions;

/// <summary>Observes etcd for the duration of one request. Owns both clients.</summary>
internal sealed class GateConnection(IEtcdMembers members, IRevisionedStore store, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_catchUpTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_recoveryTimeout = TimeSpan.FromMinutes(2);

    public IEtcdMembers Members => members;

    public DisruptionBoard Board { get; } = new(store, time);

    /// <summary>Reads the members and the gate's keys. A lock with the ID <paramref name="ownId"/> is left out.</summary>
    public async Task<ClusterView> ObserveAsync(string ownId, CancellationToken cancellationToken)
    {
        var probing = ProbeAsync(cancellationToken);
        try
        {
            var state = await Board.ReadAsync(cancellationToken);
            var view = await probing;
            return view with
            {
                IsReadable = view.Members.Count > 0,
                IsPaused = state.Paused is not null,
                Turn = state.Turn,
                Holder = state.Holder?.Id == ownId ? null : state.Holder,
            };
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return await probing with { IsReadable = false };
        }
    }

    /// <summary>Gives healthy members a moment to apply everything that is committed, the lock included.</summary>
    public async Task<ClusterView> ObserveCaughtUpAsync(string ownId, CancellationToken cancellationToken)
    {
        var view = await ObserveAsync(ownId, cancellationToken);
        var (start, index) = (time.GetTimestamp(), view.CommitIndex);
        while (true)
        {
            view = view with { RequiredIndex = index };
            var isCaughtUp = view.Members.Where(m => m.IsHealthy).All(view.IsAvailable);
            if (isCaughtUp || time.GetElapsedTime(start) > s_catchUpTimeout)
            {
                return view;
            }

            await Task.Delay(s_pollInterval, time, cancellationToken);
            view = await ObserveAsync(ownId, cancellationToken);
        }
    }

    /// <summary>Waits until the target has applied what was committed while it was away.</summary>
    /// <exception cref="MembershipException">It did not recover in time.</exception>
    public async Task AwaitRecoveryAsync(DisruptionRequest request, CancellationToken cancellationToken)
    {
        var (start, index) = (time.GetTimestamp(), 0L);
        while (time.GetElapsedTime(start) < s_recoveryTimeout)
        {
            var view = await ProbeAsync(cancellationToken);
            index = index > 0 ? index : view.CommitIndex;
            if (
                request.FindTarget(view.Members) is { } target
                && (view with { RequiredIndex = index }).IsAvailable(target)
            )
            {
                return;
            }

            await Task.Delay(s_pollInterval, time, cancellationToken);
        }

        throw new MembershipException(
            $"The etcd member at {request.Target.PeerUrl.Host} did not recover within "
                + $"{s_recoveryTimeout.TotalMinutes:0} minutes; see logs/etcd.log on that machine",
            isTransient: true
        );
    }

    public ValueTask DisposeAsync()
    {
        members.Dispose();
        return store.DisposeAsync();
    }

    private async Task<ClusterView> ProbeAsync(CancellationToken cancellationToken)
    {
        try
        {
            var sent = time.GetTimestamp();
            return new ClusterView(await members.ListAsync(cancellationToken)) { ObservedAt = sent };
        }
        catch (MembershipException error) when (error.IsTransient)
        {
            return new ClusterView([]);
        }
    }
}
