using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Audit.Machines;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Datastore;

/// <summary>Restarts this machine's store member when it runs, and takes no new connections of its peers.</summary>
/// <remarks>
/// An etcd that has once been out of descriptors stays so. It looks well for as long as the old connections last, and fails its peers when they are needed most: after their restart.
/// </remarks>
/// <param name="restart">Restarts the member through the disruption gate; false when that has to wait.</param>
/// <param name="time">Clock.</param>
/// <param name="logger">Log.</param>
internal sealed class PeerPortWatch(Func<CancellationToken, Task<bool>> restart, TimeProvider time, ILogger logger)
{
    private const int DeafLooks = 3;
    private const int MaxRequiredLooks = 360;

    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan s_resync = TimeSpan.FromMinutes(5);

    private long _probedAt = time.GetTimestamp();
    private int _deaf;
    private int _requiredLooks = DeafLooks;

    /// <summary>Whether the kernel takes a connection to a port, and then nobody says anything on it. A refusal of any kind is an answer.</summary>
    /// <param name="handler">With the certificates; it is used up.</param>
    /// <param name="url">Of the port.</param>
    /// <param name="patience">For all of it.</param>
    /// <param name="cancellationToken">Ends it.</param>
    public static async Task<bool> IsSilentAsync(SocketsHttpHandler handler, Uri url, TimeSpan patience, CancellationToken cancellationToken)
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        handler.ConnectTimeout = Timeout.InfiniteTimeSpan;
        handler.ConnectCallback = async (context, stop) =>
        {
            await socket.ConnectAsync(context.DnsEndPoint, stop);
            return new NetworkStream(socket);
        };
        using var http = new HttpClient(handler) { Timeout = patience };
        try
        {
            // A path that is not served: from etcd 3.6 on /version waits for the database, which a defragmentation holds.
            using var answer = await http.GetAsync(url, cancellationToken);
            return false;
        }
        catch (HttpRequestException)
        {
            return false;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return socket.Connected;
        }
    }

    /// <summary>Looks until cancelled.</summary>
    public Task RunAsync(MachineDirectory directory, Func<IPAddress> address, CancellationToken cancellationToken) => Loops.EveryAsync(
        s_period, time, async stop => await LookAsync(TakeProbe(Ports.EtcdPeer) && await IsDeafAsync(directory, address(), stop), stop), cancellationToken);

    /// <summary>Whether a probe is due, which costs a TLS handshake. The connection that a member failed to accept stays in the kernel's queue.</summary>
    public bool TakeProbe(int port)
    {
        var isDue = _deaf > 0 || _requiredLooks > DeafLooks || time.GetElapsedTime(_probedAt) >= s_resync || !TcpSockets.HasAcceptedAll(port);
        _probedAt = isDue ? time.GetTimestamp() : _probedAt;
        return isDue;
    }

    /// <summary>Takes in one look.</summary>
    public async Task LookAsync(bool isDeaf, CancellationToken cancellationToken)
    {
        _deaf = isDeaf ? _deaf + 1 : 0;
        _requiredLooks = isDeaf ? _requiredLooks : DeafLooks;
        if (_deaf >= _requiredLooks)
        {
            logger.LogWarning("This machine's etcd member accepts no peer connections, possibly for lack of file descriptors: requesting a restart");
            if (await restart(cancellationToken))
            {
                // The next probe checks the result. Restarts that do not help become rarer, down to one an hour.
                (_deaf, _requiredLooks) = (0, Math.Min(_requiredLooks * 4, MaxRequiredLooks));
            }
        }
    }

    // One that starts, hangs or has no processor is silent at its other ports too, and a restart would not help it.
    private static async Task<bool> IsDeafAsync(MachineDirectory directory, IPAddress address, CancellationToken cancellationToken)
    {
        try
        {
            var handler = ServerCredentials.CreateHandler(
                await File.ReadAllTextAsync(Path.Combine(directory.Pki, "etcd", "ca.crt"), cancellationToken),
                PemKeyPair.TryLoad(Path.Combine(directory.Pki, ServerCertificates.EtcdHealthcheckClient)));
            return await IsSilentAsync(handler, EtcdAddresses.PeerUrl(address), s_patience, cancellationToken) && await MachineSurvey.MetricsAsync(cancellationToken) is not null;
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            // Certificates that cannot be read are another loop's to mend.
            return false;
        }
    }
}
