using System.Net;
using System.Net.Sockets;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Links;

/// <summary>Tests a detour by connecting to the peer's agent, on the port that Ceph would take last.</summary>
/// <remarks>A refusal is no answer: it may come from the relay's firewall, or from a hung machine's kernel.</remarks>
internal sealed class RelayProbe(IPAddress address, TimeProvider time)
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMilliseconds(800);

    private TcpListener? _listener;

    /// <summary>Opens or closes the port. The kernel answers probes, and each call discards them.</summary>
    public void Listen(bool isOpen)
    {
        if (!isOpen)
        {
            _listener?.Dispose();
            _listener = null;
            return;
        }

        (_listener ??= new(address, CephConfig.LastPort)).Start();
        while (_listener.Pending())
        {
            _listener.AcceptSocket().Dispose();
        }
    }

    public async Task<bool> AnswersAsync(IPAddress peer, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(s_timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        using var socket = new Socket(peer.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(peer, CephConfig.LastPort, either.Token);
            return true;
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return false;
        }
    }
}
