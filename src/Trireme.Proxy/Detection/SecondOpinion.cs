using System.Net;
using System.Net.Sockets;

namespace Trireme.Proxy.Detection;

/// <summary>One non-blocking check of a peer that needs no answer from its proxy.</summary>
/// <remarks>
/// It connects to the kubelet and closes its own direction. Only a running process closes the other one, whatever its
/// version. It also sends a datagram from a connected socket, because only those report ICMP port unreachable.
/// </remarks>
internal sealed class SecondOpinion(Peer peer, long startedAt) : IDisposable
{
    private Socket? _kubelet;
    private Socket? _probePort;
    private Opinion? _immediate;
    private bool _isAccepted;

    public Peer Peer => peer;

    /// <summary>On the detector's clock.</summary>
    public long StartedAt => startedAt;

    public bool IsDone { get; private set; }

    public void Start(IPEndPoint kubelet, IPEndPoint probePort)
    {
        try
        {
            _kubelet = new Socket(kubelet.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { Blocking = false };
            _probePort = new Socket(probePort.AddressFamily, SocketType.Dgram, ProtocolType.Udp) { Blocking = false };
            _probePort.Connect(probePort);
            _probePort.Send(new ProbePacket(PacketKind.Hint, peer.Id, 0).ToBytes().AsSpan(), SocketFlags.None, out _);
            _kubelet.Connect(kubelet);
        }
        catch (SocketException e)
        {
            IsDone = e.SocketErrorCode is not (SocketError.WouldBlock or SocketError.InProgress);
            _immediate = IsDone ? Interpret(e.SocketErrorCode) : null;
        }
    }

    /// <summary>Reports what has happened since the last call. Call it once more after a failed start.</summary>
    public void Poll(Action<Peer, Opinion> report)
    {
        if (!IsDone && ErrorOf(_probePort!) == SocketError.ConnectionRefused)
        {
            report(peer, Opinion.ProbePortClosed);
        }

        if ((IsDone ? _immediate : PollKubelet(_kubelet!)) is { } opinion)
        {
            report(peer, opinion);
        }
    }

    public void Dispose()
    {
        _kubelet?.Dispose();
        _probePort?.Dispose();
    }

    private static SocketError ErrorOf(Socket socket) =>
        (SocketError)(int)socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error)!;

    private static Opinion? Interpret(SocketError error) =>
        error switch
        {
            SocketError.Success or SocketError.ConnectionReset or SocketError.Shutdown => Opinion.KubeletAnswered,
            SocketError.ConnectionRefused => Opinion.KubeletRefused,
            SocketError.HostUnreachable or SocketError.HostDown or SocketError.TimedOut => null,
            SocketError.NetworkUnreachable or SocketError.NetworkDown => null,

            // Linux's errors for routes of type prohibit and blackhole.
            SocketError.AccessDenied or SocketError.InvalidArgument => null,
            _ => Opinion.LocalError,
        };

    private Opinion? PollKubelet(Socket socket)
    {
        try
        {
            if (!socket.Poll(0, _isAccepted ? SelectMode.SelectRead : SelectMode.SelectWrite))
            {
                return null;
            }

            var error = ErrorOf(socket);
            IsDone = _isAccepted || error != SocketError.Success;
            if (IsDone)
            {
                return Interpret(error);
            }

            _isAccepted = true;
            socket.Shutdown(SocketShutdown.Send);
            return Opinion.KernelAccepted;
        }
        catch (SocketException e)
        {
            IsDone = true;
            return Interpret(e.SocketErrorCode);
        }
    }
}
