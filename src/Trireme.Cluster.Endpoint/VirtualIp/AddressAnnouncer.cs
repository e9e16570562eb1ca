using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.Cluster.Balancing;
using Trireme.Component.Links;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Announces the virtual address every second while this machine holds it.</summary>
/// <remarks>
/// A machine that is cut off from the other servers takes the address, for it hears no holder, and lets go of it when it finds that it has no quorum. The clients that it
/// took meanwhile would stay with it: the living holder must call them back. Of two holders that do not hear each other and both work, only one may call, or clients
/// would be pulled to and fro; both reach the API then, and a Lease says which.
/// </remarks>
internal sealed class AddressAnnouncer(IPAddress virtualIP, MachineConfig config, BackendPool pool, IApiClient client, TimeProvider time, ILogger logger)
{
    private const string LeaseName = "trireme-virtual-ip";

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    /// <summary>Runs until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            if (Holding() is not null)
            {
                Failpoints.Reach(Moment.VirtualAddressTaken);
                await CampaignAsync(cancellationToken);
            }

            await PauseAsync(cancellationToken);
        }
    }

    private async Task CampaignAsync(CancellationToken cancellationToken)
    {
        var options = new LeaderElectionOptions
        {
            Name = LeaseName,
            Identity = LeaderElectionOptions.NewIdentity(config.Name),
            LeaseDuration = TimeSpan.FromSeconds(3),
            RenewDeadline = TimeSpan.FromSeconds(2),
        };
        using var holds = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var campaign = new LeaderElector(client, options, logger, time).RunAsync(AnnounceAsync, holds.Token);
        try
        {
            while (!cancellationToken.IsCancellationRequested && !campaign.IsCompleted && Holding() is not null)
            {
                await PauseAsync(cancellationToken);
            }
        }
        finally
        {
            // Also when the interfaces could not be read: a campaign that nobody ends would keep the Lease from the next holder.
            await holds.CancelAsync();
            await campaign;
        }
    }

    private async Task AnnounceAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                if (Holding() is { } name && Array.Find(NetworkInterface.GetAllNetworkInterfaces(), i => i.Name == name) is { } device)
                {
                    using var socket = LinkSocket.Open(device.GetIPProperties().GetIPv4Properties().Index, NeighbourFrames.Arp);
                    await socket.SendAsync(NeighbourFrames.Announcement(device.GetPhysicalAddress().GetAddressBytes(), virtualIP), CancellationToken.None);
                }
            }
            catch (Exception e) when (e is SocketException or NetworkInformationException)
            {
                logger.LogWarning("{Address} could not be announced: {Reason}", virtualIP, e.Message);
            }

            await PauseAsync(cancellationToken);
        }
    }

    /// <summary>The network's interface, if the virtual address is on it and an API server is ready behind it.</summary>
    private string? Holding()
    {
        if (!pool.HasReady)
        {
            return null;
        }

        var addresses = IPv4Addresses.Read();
        var device = addresses.Find(a => a.Address.Equals(config.AdvertiseAddress))?.Device;
        return addresses.Exists(a => a.Device == device && a.Address.Equals(virtualIP)) ? device : null;
    }

    private async Task PauseAsync(CancellationToken cancellationToken) =>
        await Polling.NextAsync(s_interval, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
