using System.ComponentModel;
using Microsoft.Extensions.Logging;
using Trireme.Client.Events;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Storage;
using Trireme.Storage.Etcd.Membership;

namespace Trireme.Cluster.Supervision;

/// <summary>
/// Lets this machine's store member begin anew when its data are damaged: when it does not start for that reason (<see cref="MemberDamage"/>), or holds something else than the
/// others (<see cref="StoreComparison"/>). Only while they have a quorum without it.
/// </summary>
internal sealed class MemberHealing(
    MachineDirectory directory, EndpointBook endpoints, Func<MachineConfig> config, Func<IReadOnlyList<string>> program, IEventRecorder? events, TimeProvider time, ILogger logger)
{
    // Each look reads the files of all members.
    private static readonly TimeSpan s_interval = TimeSpan.FromHours(6);
    private static readonly TimeSpan s_first = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_secondLook = TimeSpan.FromSeconds(30);

    // Longer than the pause between two starts of a component that fails.
    private static readonly TimeSpan s_starts = RestartBackoff.Maximum * 1.5;

    // A disk that damages one copy after the other is not sent the whole store without end. A join that was interrupted is taken up all the same.
    private static readonly TimeSpan s_afterHealing = TimeSpan.FromHours(1);
    private static readonly TimeSpan s_afterFailure = TimeSpan.FromMinutes(1);

    /// <summary>Watches the member's starts, until cancelled.</summary>
    /// <param name="member">Its state; null while the machine has none.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public async Task WatchStartsAsync(Func<ComponentStatus?> member, CancellationToken cancellationToken)
    {
        var log = directory.LogOf(MachineComponents.Etcd);
        long? healedAt = null;
        while (true)
        {
            var (before, end) = (member(), MemberDamage.EndOf(log));
            await Task.Delay(s_starts, time, cancellationToken);
            var isResting = healedAt is { } since && time.GetElapsedTime(since) < s_afterHealing;
            var sign = !isResting && member() is { State: ComponentStatus.BackOff } now && now.Restarts > before?.Restarts ? MemberDamage.SignIn(log, end) : null;
            if (sign is not null || MemberData.IsRejoinInterrupted(directory))
            {
                var healed = await HealAsync(sign is null ? "was interrupted when it began anew" : $"does not start, for its data are damaged ({sign})", cancellationToken);
                healedAt = healed && sign is not null ? time.GetTimestamp() : healedAt;
                await Task.Delay(healed ? TimeSpan.Zero : s_afterFailure, time, cancellationToken);
            }
        }
    }

    /// <summary>Compares the member with the others now and then, until cancelled.</summary>
    public async Task CompareAsync(CancellationToken cancellationToken)
    {
        await Task.Delay(s_first, time, cancellationToken);
        while (true)
        {
            await LookAsync(cancellationToken);
            await Task.Delay(s_interval, time, cancellationToken);
        }
    }

    /// <summary>Looks, and twice when something is wrong.</summary>
    internal async Task LookAsync(CancellationToken cancellationToken)
    {
        try
        {
            var agreement = await AgreementAsync(cancellationToken);
            if (agreement != StoreAgreement.Agrees)
            {
                await Task.Delay(s_secondLook, time, cancellationToken);
                agreement = await AgreementAsync(cancellationToken);
            }

            if (agreement == StoreAgreement.Disputed)
            {
                Say("the store's members do not hold the same, and which of them is right is not to be told: 'trireme snapshot verify' says whether the last snapshot is good, and 'trireme restore --replace' goes back to it");
            }
            else if (agreement == StoreAgreement.Damaged)
            {
                await HealAsync("holds something else than the others", cancellationToken);
            }
        }
        catch (Exception e) when (e is StoreUnavailableException or EtcdRefusedException or IOException or System.Security.Cryptography.CryptographicException)
        {
            logger.LogDebug("Whether the store's members hold the same is not known now: {Reason}", e.Message);
        }
    }

    private async Task<StoreAgreement> AgreementAsync(CancellationToken cancellationToken)
    {
        using var client = EtcdMembers.CreateClient(directory, endpoints.Known.Members(config().AdvertiseAddress), time);
        return await StoreComparison.LookAsync(client, EtcdAddresses.ClientUrl(config().AdvertiseAddress), cancellationToken);
    }

    private async Task<bool> HealAsync(string what, CancellationToken cancellationToken)
    {
        Say($"this machine's store member {what}: look at its disk and memory. It joins the store anew");
        try
        {
            logger.LogWarning("{Output}", (await OwnCommand.RunAsync(program(), directory, ["phase", "etcd-rejoin"], cancellationToken)).ReplaceLineEndings("; "));
            return true;
        }
        catch (Exception e) when (e is PhaseException or Win32Exception)
        {
            Say($"the store member could not join anew, and 'trireme phase etcd-rejoin' tries it again: {e.Message}");
            return false;
        }
    }

    private void Say(string text)
    {
        logger.LogError("{Text}", text);
        events?.OfNode(config().Name, "Warning", "StoreDamaged", text);
    }
}
