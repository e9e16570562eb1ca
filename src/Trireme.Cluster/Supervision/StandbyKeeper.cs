using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Membership;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <summary>
/// For servers beyond <see cref="Quorum.EnoughVoters"/>. One that stands by gives up a member that stays away, and takes a place that is free or better in its zone. One whose
/// place another has taken stands by.
/// </summary>
internal sealed class StandbyKeeper(
    MachineDirectory directory, Func<MachineConfig> config, Func<IReadOnlyList<string>> program, EtcdMemberWatch watch, IApiClient admin, IEventRecorder events, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_afterFailure = TimeSpan.FromMinutes(1);

    private readonly SilentMembers _silent = new(time);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var facts = new NodeFacts(admin, config().Name);
        while (true)
        {
            await Task.Delay(s_interval, time, cancellationToken);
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
                logger.LogDebug("This server's place in the store is not known now: {Reason}", e.Message);
            }
        }
    }

    private async Task LookAsync(MachineConfig current, CancellationToken cancellationToken)
    {
        var machine = MachineRecord.Of(directory, current);
        if (!current.StandsBy && (current.EtcdMember.Length == 0 || watch.Members is not { } known || MembershipPlanner.HasPlace(known, machine)))
        {
            return;
        }

        using var members = EtcdMembers.Connect(directory, current.AdvertiseAddress, time);
        var list = await members.ListAsync(cancellationToken);
        _silent.VoterPatience = current.VoterPatience;
        if (_silent.Note(list) is [var lost, ..] && current.StandsBy)
        {
            if (await new MembershipExecutor(members, time, logger).StepAsync(list, [lost], cancellationToken) is MembershipStep.Remove removed)
            {
                Say("Warning", "StoreMemberGivenUp", $"the store member of {removed.Member.Describe()} stayed away, and is given up");
            }
        }
        else if (Quorum.Of(list).IsHeld && (current.StandsBy ? await IsWantedAsync(list, machine, cancellationToken) : !MembershipPlanner.HasPlace(list, machine)))
        {
            await OwnCommand.RunAsync(program(), directory, ["phase", "etcd-join"], cancellationToken);
            if (config().StandsBy != current.StandsBy)
            {
                Say("Normal", "StorePlaceChanged", current.StandsBy ? "this server has a vote in the store now" : "another server has this one's place in the store: it stands by");
            }
        }
    }

    private async Task<bool> IsWantedAsync(IReadOnlyList<EtcdMember> list, MachineRecord machine, CancellationToken cancellationToken) => MembershipPlanner.HasPlace(list, machine)
        || VoterZones.Crowded(list, await VoterZones.ReadAsync(admin, list, cancellationToken), config().Zone) is not null;

    private void Say(string type, string reason, string text)
    {
        logger.LogWarning("{Text}", text);
        events.OfNode(config().Name, type, reason, text);
    }
}
