using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Trireme.Ingress.Serving;

/// <summary>Empties this replica of connections before its address moves, because none survives the move.</summary>
/// <remarks>
/// New connections are not refused. The kernel drops their SYN, which the client repeats after a second, and the
/// address's next holder answers that.
/// </remarks>
internal sealed class ConnectionHandover(TimeProvider time)
{
    private const int SocketLevel = 1;
    private const int AttachFilter = 26;

    // A busy client is told to close with its next response. Closing first could cut off a request on its way.
    private static readonly TimeSpan s_busyTime = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan s_finishTime = TimeSpan.FromMilliseconds(1100);
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(20);

    // Classic BPF over the TCP header: load the flags, and drop a packet that has SYN without ACK.
    private static readonly Instruction[] s_dropSyn =
    [
        new(0x30, 0, 0, 13),
        new(0x54, 0, 0, 0x12),
        new(0x15, 0, 1, 0x02),
        new(0x06, 0, 0, 0),
        new(0x06, 0, 0, uint.MaxValue),
    ];

    private readonly ConcurrentDictionary<EndPoint, Socket> _listeners = new();
    private readonly ConcurrentDictionary<ConnectionContext, bool> _connections = new();

    public Socket Listen(EndPoint address) =>
        _listeners[address] = SocketTransportOptions.CreateDefaultBoundListenSocket(address);

    public async Task TrackAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        _connections[connection] = true;
        try
        {
            await next(connection);
        }
        finally
        {
            _connections.TryRemove(connection, out _);
        }
    }

    /// <summary>Holds new connections back until <see cref="Resume"/>, and waits briefly for the others to end.</summary>
    public async Task EmptyAsync()
    {
        SetFilter(s_dropSyn);

        // Also for the handshakes that are under way, which are not counted yet.
        await Task.Delay(s_busyTime, time);
        foreach (var connection in _connections.Keys)
        {
            connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        }

        var began = time.GetTimestamp();
        while (!_connections.IsEmpty && time.GetElapsedTime(began) < s_finishTime)
        {
            await Task.Delay(s_pollInterval, time);
        }
    }

    /// <summary>Accepts connections again, for the clients whose path does not move.</summary>
    public void Resume() => SetFilter(s_dropSyn[^1..]);

    private void SetFilter(Instruction[] program)
    {
        var pinned = GCHandle.Alloc(program, GCHandleType.Pinned);
        try
        {
            // struct sock_fprog on a little-endian machine: the length, padded to a word, and a pointer.
            ReadOnlySpan<nint> header = [program.Length, pinned.AddrOfPinnedObject()];
            foreach (var listener in _listeners.Values)
            {
                try
                {
                    listener.SetRawSocketOption(SocketLevel, AttachFilter, MemoryMarshal.AsBytes(header));
                }
                catch (Exception error) when (error is ObjectDisposedException or SocketException)
                {
                    // The port is closed, or this kernel has no filters. Its connections then break as in a failover.
                }
            }
        }
        finally
        {
            pinned.Free();
        }
    }

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Instruction(ushort Code, byte IfTrue, byte IfFalse, uint Operand);
}
