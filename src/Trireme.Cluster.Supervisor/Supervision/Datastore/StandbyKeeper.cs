using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Supervision.Backups;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Datastore;

/// <summary>
/// For servers beyond <see cref="Quorum.EnoughVoters"/>. One that stands by gives up a member that stays away, and takes a place that is free or better in its zone. One whose
/// place another has taken stands by. The leader's machine finishes an exchange that was interrupted with one vote too many.
/// </summary>
internal sealed class StandbyKeeper(
    MachineDirectory directory, Func<MachineConfig> config, Func<IReadOnlyList<string>> program, EtcdMemberWatch watch, IApiClient admin, IEventRecorder events, TimeProvider time, ILogger logger)
{
    private const string PlaceChanged = "the set of etcd voters changed";

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_afterFailure = TimeSpan.FromMinutes(1);

    private readonly SilentMembers _silent = new(time);
    private IReadOnlyList<EtcdMember>? _counted;
    private (Uri Lost, SafetySnapshot Snapshot)? _safety;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var facts = new NodeFacts(admin, config().Name);
        while (true)
        {
            await Polling.NextAsync(s_interval, time, cancellationToken);
            try
            {
                // Until the API server runs, join is at work.
                if (config() is var current && current.Components.Contains(MachineComponents.ApiServer))
                {
                    await LookAsync(current, cancellationToken);
                    await facts.SayAsync(new Dictionary<string, string?> { [MemberlessServer.Annotation] = MemberlessServer.Word(config()) }, cancellationToken);
                }
            }
            catch (PhaseException e)
            {
                Say("Warning", "StorePlaceFailed", e.Message);
                await Task.Delay(s_afterFailure, time, cancellationToken);
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _silent.Note([]);
                logger.LogDebug("Failed to check this server's etcd membership: {Reason}", e.Message);
            }
        }
    }

    private async Task LookAsync(MachineConfig current, CancellationToken cancellationToken)
    {
        if (PauseMarker.IsSet(directory))
        {
            // After maintenance an absent member gets its full time again.
            _silent.Note([]);
            return;
        }

        var machine = MachineRecord.Of(directory, current);
        if (watch.Members is { } seen && seen != _counted && Quorum.Of(seen).Healthy > Quorum.EnoughVoters && seen.Any(m => machine.Owns(m) && m.Status?.IsLeader == true))
        {
            _counted = seen;
            if (await SurplusAsync(seen, cancellationToken) is not null)
            {
                await RemoveSurplusAsync(current, cancellationToken);
            }
        }

        if (!current.StandsBy && (current.EtcdMember.Length == 0 || watch.Members is not { } known || MembershipPlanner.HasPlace(known, machine)))
        {
            return;
        }

        using var members = EtcdMembers.Connect(directory, current.AdvertiseAddress, time);
        var list = await members.ListAsync(cancellationToken);
        _silent.VoterPatience = current.VoterPatience;
        var away = _silent.Note(list);
        _safety = away.Any(m => m.PeerUrl == _safety?.Lost) ? _safety : null;
        if (away is [var lost, ..] && current.StandsBy)
        {
            // That takes its time: the member is removed at the next look, if it is still away.
            _safety ??= (lost.PeerUrl, new SafetySnapshot(directory, program, time));
            if (_safety.Value.Snapshot is { IsPending: true } snapshot)
            {
                await SaveAsync(snapshot, list, cancellationToken);
            }
            else
            {
                await RemoveLostAsync(members, lost, cancellationToken);
            }
        }
        else if (Quorum.Of(list).IsHeld && (current.StandsBy ? await IsWantedAsync(list, machine, cancellationToken) : !MembershipPlanner.HasPlace(list, machine)))
        {
            using var joining = MembershipLock.TryAcquireForJoin(directory);
            if (joining is null)
            {
                return;
            }

            await OwnCommand.RunAsync(program(), directory, ["phase", "etcd-join"], cancellationToken, cause: PlaceChanged);
            if (config().StandsBy != current.StandsBy)
            {
                new ActionJournal(directory, time).Record(current.StandsBy ? "Join" : "StandBy", current.Name, PlaceChanged, "done");
                Say("Normal", "StorePlaceChanged", current.StandsBy ? "this server is now an etcd voter" : "another server replaced this one as an etcd voter: this server is now a standby");
            }
        }
    }

    private async Task RemoveLostAsync(EtcdMembers members, MachineRecord lost, CancellationToken cancellationToken)
    {
        // Listed through the guard, so that the gate cancels the removal if the member returns.
        var guarded = Gate().Guard(members, "the member stayed down");
        var list = await guarded.ListAsync(cancellationToken);
        if (!_silent.Note(list).Any(m => m.PeerUrl == lost.PeerUrl))
        {
            return;
        }

        try
        {
            var executor = new MembershipExecutor(guarded, time, logger);
            if (await executor.StepAsync(list, [lost], cancellationToken) is MembershipStep.Remove removed)
            {
                Say("Warning", "StoreMemberGivenUp", $"the etcd member of {removed.Member.Describe()} stayed down and was removed");
            }
        }
        catch (MembershipException e) when (e.IsTransient)
        {
            // Waiting for the gate must not restart the member's time of absence.
            logger.LogInformation("The lost etcd member is not removed yet: {Reason}", e.Message);
        }
    }

    private async Task SaveAsync(SafetySnapshot snapshot, IReadOnlyList<EtcdMember> list, CancellationToken cancellationToken)
    {
        var databaseBytes = list.Max(m => m.Status?.DatabaseBytes) ?? 0;
        if (await snapshot.AttemptAsync(databaseBytes, cancellationToken) is { } warning)
        {
            Say("Warning", "SnapshotFailed", warning);
            new ActionJournal(directory, time).Record("Snapshot", config().Name, "a member is about to be removed", warning);
        }
    }

    // In the queue of those who join: an exchange that is under way has the same one vote too many, and ends first.
    private async Task RemoveSurplusAsync(MachineConfig current, CancellationToken cancellationToken)
    {
        using var members = EtcdMembers.Connect(directory, current.AdvertiseAddress, time);
        await using var store = EtcdMembers.OpenStore(directory, current.AdvertiseAddress, time);
        await new JoinQueue(store, time).InTurnAsync(current.EtcdMember, static _ => { }, RemoveAsync, cancellationToken);

        async Task RemoveAsync()
        {
            var list = await members.ListAsync(cancellationToken);
            if (await SurplusAsync(list, cancellationToken) is { } surplus
                && await new MembershipExecutor(Gate().Guard(members, "etcd has one voter too many"), time, logger)
                    .StepAsync(list, [MachineRecord.Leaving(surplus)], cancellationToken) is MembershipStep.Remove)
            {
                Say("Normal", "StorePlaceChanged", $"etcd had one voter too many: {surplus.Describe()} is now a standby");
            }
        }
    }

    private async Task<EtcdMember?> SurplusAsync(IReadOnlyList<EtcdMember> list, CancellationToken cancellationToken) =>
        VoterZones.Surplus(list, await VoterZones.ReadAsync(admin, list, cancellationToken));

    private async Task<bool> IsWantedAsync(IReadOnlyList<EtcdMember> list, MachineRecord machine, CancellationToken cancellationToken) => MembershipPlanner.HasPlace(list, machine)
        || VoterZones.Crowded(list, await VoterZones.ReadAsync(admin, list, cancellationToken), config().Zone) is not null;

    private DisruptionGate Gate() => DisruptionGate.Of(directory, config(), time, logger, isAutomatic: true);

    private void Say(string type, string reason, string text)
    {
        logger.LogWarning("{Text}", text);
        events.OfNode(config().Name, type, reason, text);
    }
}
