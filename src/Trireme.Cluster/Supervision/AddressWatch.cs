using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace Trireme.Cluster.Supervision;

/// <summary>
/// Notices that this machine has another address than <c>config.yaml</c> says, since it came back from a reboot or from another network, or its lease ended while it runs. All
/// components listen at that address, so that none would ever work again.
/// </summary>
/// <remarks>The machine stays the same member of the store and the same node: what it is hangs on its machine id.</remarks>
/// <param name="config">The machine's.</param>
/// <param name="present">All addresses that it has.</param>
/// <param name="towardsOthers">The one from which it would speak to other servers.</param>
/// <param name="time">Time.</param>
/// <param name="logger">Says what changes.</param>
internal sealed class AddressWatch(MachineConfig config, Func<IReadOnlyList<IPAddress>> present, Func<IPAddress?> towardsOthers, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    // A network that is being configured anew has no address, or another one, for a moment.
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(10);

    /// <summary>Waits until the machine has had another address for a while, and returns it.</summary>
    public async Task<IPAddress> ChangedAsync(CancellationToken cancellationToken)
    {
        (bool Lost, IPAddress? Candidate) situation = default;
        var since = time.GetTimestamp();
        var told = false;
        while (true)
        {
            var own = present();
            var now = (Lost: !own.Contains(config.AdvertiseAddress), Candidate: Choose(config, own, towardsOthers()));
            if (!now.Equals(situation))
            {
                (situation, since, told) = (now, time.GetTimestamp(), false);
            }

            if (situation.Lost && time.GetElapsedTime(since) >= s_patience)
            {
                if (situation.Candidate is { } address)
                {
                    return address;
                }

                if (!told)
                {
                    told = true;
                    logger.LogWarning(
                        "This machine no longer has its address {Address}, and which of {Others} takes its place is not clear: say it as advertiseAddress in config.yaml, and restart the supervisor",
                        config.AdvertiseAddress, string.Join(", ", own));
                }
            }

            await Task.Delay(s_interval, time, cancellationToken);
        }
    }

    /// <summary>The address that takes the place of one that the machine has lost; null while it has it, or when it is not clear which does.</summary>
    /// <param name="config">The machine's.</param>
    /// <param name="present">All addresses that it has.</param>
    /// <param name="towardsOthers">The one from which it would speak to other servers.</param>
    internal static IPAddress? Choose(MachineConfig config, IReadOnlyList<IPAddress> present, IPAddress? towardsOthers)
    {
        if (present.Contains(config.AdvertiseAddress))
        {
            return null;
        }

        var pods = config.PodRanges;
        var candidates = present.Where(a => a.AddressFamily == config.AdvertiseAddress.AddressFamily
            && !IPAddress.IsLoopback(a) && !IsLinkLocal(a) && !a.Equals(config.VirtualIP) && !pods.Contains(a)).Distinct().ToList();
        return candidates.Find(a => a.Equals(towardsOthers)) ?? (candidates is [var only] ? only : null);
    }

    private static bool IsLinkLocal(IPAddress address) =>
        address.IsIPv6LinkLocal || (address.AddressFamily == AddressFamily.InterNetwork && address.GetAddressBytes() is [169, 254, ..]);
}
