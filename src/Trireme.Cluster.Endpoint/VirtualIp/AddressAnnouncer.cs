using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.LeaderElection;
using Trireme.Cluster.Balancing;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Announces the virtual address every second while this machine holds it.</summary>
/// <remarks>
/// A machine that is cut off from the other servers takes the address, for it hears no holder, and lets go of it when it finds that it has no quorum. The clients that it
/// took meanwhile would stay with it: the living holder must call them back. Of two holders that do not hear each other and both work, only one may call, or clients
/// would be pulled to and fro; both reach the API then, and <see cref="AnnouncerLease"/> says which.
/// </remarks>
internal sealed class AddressAnnouncer(IPAddress virtualIP, MachineConfig config, BackendPool pool, IApiClient client, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);

    /// <summary>Runs until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var view = new AddressView(NetworkDevice.IPv4Addresses);
        while (!cancellationToken.IsCancellationRequested)
        {
            if (Holding(view) is { } device)
            {
                Failpoints.Reach(Moment.VirtualAddressTaken);
                await CampaignAsync(view, device, cancellationToken);
            }

            await PauseAsync(cancellationToken);
        }
    }

    private async Task CampaignAsync(AddressView view, string device, CancellationToken cancellationToken)
    {
        var lease = new AnnouncerLease(client, LeaderElectionOptions.NewIdentity(config.Name), time, logger);
        var wakeup = new Wakeup(time);
        lease.Acquired += wakeup.Call;
        using var socket = new AnnouncementSocket(device);
        using var holds = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var campaign = lease.RunAsync(holds.Token);
        try
        {
            while (!cancellationToken.IsCancellationRequested && !campaign.IsCompleted && Holding(view) == device)
            {
                if (lease.IsHeld || lease.IsUnopposed)
                {
                    Announce(socket);
                }

                await wakeup.WaitAsync(Polling.Align(s_interval), cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            // Also when the interfaces could not be read: a campaign that nobody ends would keep the Lease from the next holder.
            await holds.CancelAsync();
            await campaign;
        }
    }

    private void Announce(AnnouncementSocket socket)
    {
        try
        {
            socket.Announce(virtualIP);
        }
        catch (SocketException e)
        {
            logger.LogWarning("{Address} could not be announced: {Reason}", virtualIP, e.Message);
        }
    }

    /// <summary>The network's interface, if the virtual address is on it and an API server is ready behind it.</summary>
    private string? Holding(AddressView view)
    {
        var addresses = view.All();
        var device = addresses.FirstOrDefault(a => a.Address.Equals(config.AdvertiseAddress))?.Device;
        return pool.HasReady && addresses.Any(a => a.Device == device && a.Address.Equals(virtualIP)) ? device : null;
    }

    private async Task PauseAsync(CancellationToken cancellationToken) =>
        await Polling.NextAsync(s_interval, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
