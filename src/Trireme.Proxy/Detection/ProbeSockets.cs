using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;

namespace Trireme.Proxy.Detection;

/// <summary>The detector's real network. For one thread; it never uses the thread pool.</summary>
/// <param name="listen">Where probes are answered.</param>
/// <param name="locate">The ports of a peer.</param>
/// <param name="time">The clock.</param>
internal sealed class ProbeSockets(
    IPEndPoint listen,
    Func<Peer, (IPEndPoint Probes, IPEndPoint Kubelet)> locate,
    TimeProvider time
) : IProbeNetwork, IDisposable
{
    private const int SolSocket = 1;
    private const int SendBufferForce = 32;
    private const int ReceiveBufferForce = 33;
    private const int BufferBytes = 2 << 20;

    // A flood must not keep the detector from its steps.
    private const int MaxDatagramsPerCall = 4096;

    private static readonly TimeSpan s_opinionTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_bindInterval = TimeSpan.FromSeconds(5);

    private readonly List<SecondOpinion> _opinions = [];
    private readonly byte[] _buffer = new byte[512];
    private Socket? _socket;
    private long _boundAt;

    /// <summary>Why probes are not answered; null if they are.</summary>
    public string? ListenError { get; private set; }

    public IPEndPoint LocalEndPoint => (IPEndPoint)_socket!.LocalEndPoint!;

    /// <summary>Binds the port. While another program has it, probes are sent from any port.</summary>
    public void EnsureListening()
    {
        if (_socket is not null && (ListenError is null || time.GetElapsedTime(_boundAt) < s_bindInterval))
        {
            return;
        }

        _boundAt = time.GetTimestamp();
        try
        {
            var bound = Bind(listen);
            _socket?.Dispose();
            (_socket, ListenError) = (bound, null);
        }
        catch (SocketException e)
        {
            ListenError = e.Message;
            _socket ??= Bind(new IPEndPoint(listen.Address, 0));
        }
    }

    public void Send(Peer peer, ProbePacket packet) => SendTo(locate(peer).Probes, packet);

    public bool TrySend(IPAddress? source, IPAddress target, ProbePacket packet) =>
        SourcedDatagram.TrySend(_socket!, source, new IPEndPoint(target, listen.Port), packet.ToBytes());

    public void AskSecondOpinion(Peer peer)
    {
        var (probes, kubelet) = locate(peer);
        _opinions.Add(new SecondOpinion(peer, time.GetTimestamp()));
        _opinions[^1].Start(kubelet, probes);
    }

    public ulong NewNonce() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    /// <summary>Waits for a datagram, then delivers and answers all that have arrived.</summary>
    public void DeliverDatagrams(FailureDetector detector, TimeSpan timeout)
    {
        for (
            var i = 0;
            i < MaxDatagramsPerCall && _socket!.Poll(i == 0 ? timeout : TimeSpan.Zero, SelectMode.SelectRead);
            i++
        )
        {
            try
            {
                EndPoint sender = listen;
                var length = _socket.ReceiveFrom(_buffer, ref sender);
                if (ProbePacket.Parse(_buffer.AsSpan(0, length)) is { } packet && detector.Receive(packet) is { } reply)
                {
                    SendTo(sender, reply);
                }
            }
            catch (SocketException)
            {
                // A datagram with a bad checksum is dropped only when it is read.
            }
        }
    }

    public void DeliverOpinions(Action<Peer, Opinion> report) =>
        _opinions.RemoveAll(opinion =>
        {
            opinion.Poll(report);
            var isOver = opinion.IsDone || time.GetElapsedTime(opinion.StartedAt) > s_opinionTimeout;
            if (isOver)
            {
                opinion.Dispose();
            }

            return isOver;
        });

    public void Dispose()
    {
        _socket?.Dispose();
        _opinions.ForEach(opinion => opinion.Dispose());
    }

    private static Socket Bind(IPEndPoint address)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp) { Blocking = false };
        try
        {
            if (address.Address.Equals(IPAddress.IPv6Any))
            {
                socket.DualMode = true;
            }

            socket.Bind(address);
            EnlargeBuffers(socket);
            return socket;
        }
        catch (SocketException)
        {
            socket.Dispose();
            throw;
        }
    }

    // Datagrams that wait for a dead neighbour's ARP reply occupy the send buffer, and would block those to the others.
    private static void EnlargeBuffers(Socket socket)
    {
        try
        {
            socket.SetRawSocketOption(SolSocket, SendBufferForce, BitConverter.GetBytes(BufferBytes));
            socket.SetRawSocketOption(SolSocket, ReceiveBufferForce, BitConverter.GetBytes(BufferBytes));
        }
        catch (SocketException)
        {
            // Without CAP_NET_ADMIN the system's maximum applies.
            (socket.SendBufferSize, socket.ReceiveBufferSize) = (BufferBytes, BufferBytes);
        }
    }

    private void SendTo(EndPoint receiver, ProbePacket packet)
    {
        try
        {
            _socket!.SendTo(packet.ToBytes(), receiver);
        }
        catch (SocketException)
        {
            // The same as a lost packet.
        }
    }
}
