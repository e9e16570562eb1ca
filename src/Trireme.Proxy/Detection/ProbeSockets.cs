using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Trireme.Proxy.Detection;

/// <summary>The detector's real network. For one thread; it never uses the thread pool.</summary>
/// <param name="listen">Where probes are answered.</param>
/// <param name="locate">The ports of a peer.</param>
internal sealed class ProbeSockets(IPEndPoint listen, Func<Peer, (IPEndPoint Probes, IPEndPoint Kubelet)> locate)
    : IProbeNetwork,
        IDisposable
{
    private const int SolSocket = 1;
    private const int SendBufferForce = 32;
    private const int ReceiveBufferForce = 33;
    private const int BufferBytes = 2 << 20;

    // A flood must not keep the detector from its steps.
    private const int MaxDatagramsPerCall = 4096;

    private const int OpinionTimeout = 2000;
    private const int BindInterval = 5000;

    private readonly List<SecondOpinion> _opinions = [];
    private readonly byte[] _buffer = new byte[ProbePacket.MaxMtu];
    private readonly List<Socket> _readable = [];
    private readonly ulong[] _nonces = new ulong[256];
    private int _unusedNonces;
    private volatile Socket[] _podSockets = [];
    private volatile RotatingSender? _fromPod;
    private volatile int _podMtu;
    private Socket[] _nodeSockets = [];
    private RotatingSender? _fromNode;
    private Socket? _socket;
    private long _boundAt;

    /// <summary>The detector's clock, so that no answer is discarded because this node was too late to read it.</summary>
    public long Now { get; set; }

    public bool HasPendingOpinions => _opinions.Count > 0;

    /// <summary>Why probes are not answered; null if they are.</summary>
    public string? ListenError { get; private set; }

    public IPEndPoint LocalEndPoint => (IPEndPoint)_socket!.LocalEndPoint!;

    /// <summary>Another thread may set it, after <see cref="ListenIn"/>.</summary>
    public int PodMtu
    {
        get => _podMtu;
        set => _podMtu = value;
    }

    private IPEndPoint AnyPort => new(listen.Address, 0);

    /// <summary>Opens the probe pod's sockets, unless they are open. Another thread may call it.</summary>
    public void ListenIn(ProbeNamespace pod)
    {
        while (_podSockets.Length < 3)
        {
            _podSockets = [.. _podSockets, Bind(_podSockets.Length == 0 ? listen : AnyPort, pod)];
        }

        _fromPod ??= new RotatingSender(_podSockets[1], _podSockets[2]);
    }

    /// <summary>Binds the port. While another program has it, probes are sent from any port.</summary>
    public void EnsureListening()
    {
        if (_socket is not null && (ListenError is null || Now - _boundAt < BindInterval))
        {
            return;
        }

        _boundAt = Now;
        if (_fromNode is null)
        {
            _nodeSockets = [Bind(AnyPort), Bind(AnyPort)];
            _fromNode = new RotatingSender(_nodeSockets[0], _nodeSockets[1]);
        }

        try
        {
            var bound = Bind(listen);
            _socket?.Dispose();
            (_socket, ListenError) = (bound, null);
        }
        catch (SocketException e)
        {
            ListenError = e.Message;
            _socket ??= Bind(AnyPort);
        }
    }

    public void Send(Peer peer, ProbePacket packet) => SendTo(_socket!, locate(peer).Probes, packet);

    // Linux sets DF unless ICMP has reported a smaller MTU. So a narrow path passes if it would for a pod's TCP.
    public void SendToPod(IPAddress? source, IPAddress target, ProbePacket packet) =>
        (source is null && PodMtu > 0 ? _fromPod : _fromNode)?.Send(
            source,
            new IPEndPoint(target, listen.Port),
            packet,
            Now
        );

    public bool TrySend(IPAddress? source, IPAddress target, ProbePacket packet) =>
        SourcedDatagram.TrySend(_socket!, source, new IPEndPoint(target, listen.Port), packet.ToBytes());

    public void AskSecondOpinion(Peer peer)
    {
        var (probes, kubelet) = locate(peer);
        _opinions.Add(new SecondOpinion(peer, Now));
        _opinions[^1].Start(kubelet, probes);
    }

    // A call to the generator costs about as much as sending a probe, whatever it asks for.
    public ulong NewNonce()
    {
        if (_unusedNonces == 0)
        {
            RandomNumberGenerator.Fill(MemoryMarshal.AsBytes(_nonces.AsSpan()));
            _unusedNonces = _nonces.Length;
        }

        return _nonces[--_unusedNonces];
    }

    /// <summary>Waits for a datagram, then delivers and answers all that have arrived.</summary>
    public void DeliverDatagrams(FailureDetector detector, TimeSpan timeout)
    {
        for (var count = 0; count < MaxDatagramsPerCall; count += _readable.Count)
        {
            _readable.Clear();
            _readable.AddRange(_podSockets);
            _readable.AddRange(_nodeSockets);
            _readable.Add(_socket!);
            Socket.Select(_readable, null, null, count == 0 ? timeout : TimeSpan.Zero);
            if (_readable.Count == 0)
            {
                return;
            }

            foreach (var socket in _readable)
            {
                Deliver(socket, detector);
            }
        }
    }

    public void DeliverOpinions(Action<Peer, Opinion> report) =>
        _opinions.RemoveAll(opinion =>
        {
            opinion.Poll(report);
            var isOver = opinion.IsDone || Now - opinion.StartedAt > OpinionTimeout;
            if (isOver)
            {
                opinion.Dispose();
            }

            return isOver;
        });

    public void Dispose()
    {
        _socket?.Dispose();
        Array.ForEach([.. _podSockets, .. _nodeSockets], socket => socket.Dispose());
        _opinions.ForEach(opinion => opinion.Dispose());
    }

    private static Socket Bind(IPEndPoint address, ProbeNamespace? pod = null)
    {
        var socket = pod?.OpenUdpSocket(address.AddressFamily)
            ?? new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
        try
        {
            socket.Blocking = false;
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

    private void Deliver(Socket socket, FailureDetector detector)
    {
        try
        {
            EndPoint sender = listen;
            var length = socket.ReceiveFrom(_buffer, ref sender);
            if (ProbePacket.Parse(_buffer.AsSpan(0, length)) is { } packet && detector.Receive(packet) is { } reply)
            {
                SendTo(socket, sender, reply);
            }
        }
        catch (SocketException)
        {
            // A datagram with a bad checksum is dropped only when it is read.
        }
    }

    private static void SendTo(Socket socket, EndPoint receiver, ProbePacket packet)
    {
        try
        {
            socket.SendTo(packet.ToBytes(), receiver);
        }
        catch (SocketException)
        {
            // The same as a lost packet.
        }
    }
}
