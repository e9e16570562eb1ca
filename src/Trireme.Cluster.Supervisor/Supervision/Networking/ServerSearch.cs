using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>Finds the servers again when they all have other addresses, so that nobody is left to ask: a machine that is lost calls into its link, and servers answer.</summary>
/// <remarks>An answer is only a hint, which anybody can give. What counts is the certificate that is shown at its address.</remarks>
internal sealed class ServerSearch(MachineDirectory directory, EndpointBook endpoints, MachineConfig config, TimeProvider time, ILogger logger)
{
    private const int MaxAnswers = 64;

    private static readonly TimeSpan s_listening = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_handshake = TimeSpan.FromSeconds(2);

    // Of one length, so that nobody can use a server to flood another; and not the same, so that no two can be made to answer each other for ever.
    private static readonly byte[] s_question = "trireme servers?"u8.ToArray();
    private static readonly byte[] s_answer = "trireme server !"u8.ToArray();

    private List<(IPAddress From, IPAddress To)> _moves = [];

    /// <summary>Answers those who search, until cancelled.</summary>
    public static async Task AnswerAsync(CancellationToken cancellationToken)
    {
        // At the address of all, which no router passes on.
        using var socket = new UdpClient(AddressFamily.InterNetwork);
        socket.Client.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.ReuseAddress, true);
        socket.Client.Bind(new IPEndPoint(IPAddress.Broadcast, Ports.Search));
        while (true)
        {
            var asked = await socket.ReceiveAsync(cancellationToken);
            if (asked.Buffer.SequenceEqual(s_question))
            {
                // There may be no way to whom it claims to be from.
                await ((Task)socket.SendAsync(s_answer, asked.RemoteEndPoint, cancellationToken).AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Searches once, and notes the API servers and store members of this cluster that it finds.</summary>
    /// <returns>
    /// The members that have moved, from the address under which the store knows them. A move that the last search
    /// found and this one does not is withdrawn, as a move of that address to itself: the member may have gone back.
    /// </returns>
    public async Task<IReadOnlyList<(IPAddress From, IPAddress To)>> SearchAsync(CancellationToken cancellationToken)
    {
        var answers = await CallAsync(config.AdvertiseAddress, cancellationToken);
        var visits = await Task.WhenAll(answers.Select(address => VisitAsync(address, cancellationToken)));
        var before = _moves;
        _moves = [.. visits.SelectMany(moves => moves)];
        return [.. before.Except(_moves).Select(move => (move.From, move.From)), .. _moves];
    }

    private async Task<IEnumerable<(IPAddress, IPAddress)>> VisitAsync(IPAddress address, CancellationToken cancellationToken)
    {
        // Nodes have certificates of the same authority for their addresses, but none for this name.
        var server = new IPEndPoint(address, Ports.ApiServer);
        if (config.IsNode && !endpoints.Known.ApiServerAddresses().Contains(server)
            && await ProveAsync(server, "kubernetes.default.svc", PkiDirectory.ClusterCa, null, cancellationToken) is not null)
        {
            logger.LogWarning("Found an API server of this cluster at {Address}", server);
            endpoints.Change(known => known.WithApiServers([server], time.GetUtcNow()));
        }

        // Without a quorum a member that has just started answers its peers only.
        if (!config.HoldsStore || await ProveAsync(new IPEndPoint(address, Ports.EtcdPeer), address.ToString(), PkiDirectory.EtcdCa, null, cancellationToken) is not { } certified)
        {
            return [];
        }

        var url = EtcdAddresses.ClientUrl(address).GetLeftPart(UriPartial.Authority);
        var former = certified.Where(a => !IPAddress.IsLoopback(a) && !a.Equals(address)).ToList();
        endpoints.Change(known => known.EtcdServers.Contains(url) ? known : known with { EtcdServers = [.. known.EtcdServers, url] });
        return former.Select(from => (from, address));
    }

    /// <summary>Broadcasts on the link of one of this machine's addresses, and returns who answers.</summary>
    public async Task<HashSet<IPAddress>> CallAsync(IPAddress source, CancellationToken cancellationToken)
    {
        using var patience = new CancellationTokenSource(s_listening, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, cancellationToken);
        var answers = new HashSet<IPAddress>();
        if (source.AddressFamily != AddressFamily.InterNetwork)
        {
            return answers; // IPv6 has no broadcast
        }

        try
        {
            using var socket = new UdpClient(new IPEndPoint(source, 0)) { EnableBroadcast = true };
            await socket.SendAsync(s_question, new IPEndPoint(IPAddress.Broadcast, Ports.Search), either.Token);
            while (answers.Count < MaxAnswers)
            {
                answers.Add((await socket.ReceiveAsync(either.Token)).RemoteEndPoint.Address);
            }
        }
        catch (Exception e) when (e is SocketException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // All have had their time, or the machine has no network.
        }

        answers.RemoveWhere(a => a.Equals(source) || a.Equals(config.VirtualIP));
        return answers;
    }

    /// <summary>Makes a TLS handshake with a server, from a given source address or else from any.</summary>
    /// <returns>The addresses in its certificate; null unless that is for the name and of the authority.</returns>
    public async Task<List<IPAddress>?> ProveAsync(IPEndPoint server, string name, string authority, IPAddress? source, CancellationToken cancellationToken)
    {
        using var patience = new CancellationTokenSource(s_handshake, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, cancellationToken);
        try
        {
            var path = Path.Combine(directory.Pki, authority + ".crt");
            var policy = OfflineChain.Trusting(PemCertificates.Read(path, await File.ReadAllTextAsync(path, cancellationToken)));
            using var connection = source is null ? new TcpClient() : new TcpClient(new IPEndPoint(source, 0));
            await connection.ConnectAsync(server, either.Token);
            await using var tls = new SslStream(connection.GetStream());
            await tls.AuthenticateAsClientAsync(new SslClientAuthenticationOptions { TargetHost = name, CertificateChainPolicy = policy }, either.Token);
            using var certificate = (X509Certificate2)tls.RemoteCertificate!;
            return [.. certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().SelectMany(names => names.EnumerateIPAddresses())];
        }
        catch (Exception e) when (e is SocketException or IOException or AuthenticationException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return null;
        }
    }
}
