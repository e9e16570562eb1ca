using System.Net.Sockets;
using System.Threading.Channels;
using Trireme.Component.Lifetime;
using Trireme.Component.Links;
using Trireme.Lab.Readiness;
using Trireme.Primitives;

namespace Trireme.Lab.Cables;

/// <summary>Which frames come late. Those that do keep their order; the others overtake them.</summary>
/// <param name="Percent">So many of a hundred, by chance.</param>
/// <param name="By">How late.</param>
/// <param name="Twice">Whether they come in time as well.</param>
public sealed record Lateness(int Percent, TimeSpan By, bool Twice = false)
{
    /// <summary>If set, only frames for these Ethernet addresses are taken; the bridge forwards the others.</summary>
    internal byte[][]? Destinations { get; init; }
}

/// <summary>Takes the frames that arrive at a port of the switch, and hands them to its bridge in its own time: what netem does, on kernels without it too.</summary>
/// <remarks>
/// Virtual cables carry frames of up to 64 KiB whose checksums nobody has worked out. Both sockets put a header before each frame that says so
/// (<c>PACKET_VNET_HDR</c> in packet(7)), and it is passed on with the frame.
/// </remarks>
public sealed class FrameRelay : IAsyncDisposable
{
    private const int SocketLevel = 1, ForceReceiveBuffer = 33, Mark = 36;
    private const int PacketLevel = 263, OffloadHeader = 15, IgnoreOutgoing = 23;
    private const ushort NoFrames = 0, AllFrames = 3;
    private const int OffloadHeaderBytes = 10;
    private const int LargestFrame = 65 * 1024;

    // Frames beyond these are lost, as in any full queue.
    private const int MostHeld = 4096;

    private readonly Channel<(long Taken, byte[] Frame)> _held = Channel.CreateBounded<(long, byte[])>(MostHeld);
    private readonly CancellationTokenSource _end = new();
    private readonly Socket _port;
    private readonly Socket _bridge;
    private readonly Task _work;
    private long _late;

    internal FrameRelay(string switchFile, string port, int mark, Lateness lateness, Random random, TimeProvider time)
    {
        _port = Open(switchFile, port, AllFrames);
        _bridge = Open(switchFile, "br0", NoFrames);
        Set(_port, PacketLevel, IgnoreOutgoing, 1);
        Set(_port, SocketLevel, ForceReceiveBuffer, 8 << 20);
        Set(_bridge, SocketLevel, Mark, mark);
        _work = Loops.RunTogetherAsync(_end.Token, stop => TakeAsync(lateness, random, time, stop), stop => ReleaseAsync(lateness.By, time, stop));
    }

    /// <summary>Frames that were made late so far.</summary>
    public long Late => Interlocked.Read(ref _late);

    /// <summary>Ends the relay, and sends what it still holds at once.</summary>
    public async ValueTask DisposeAsync()
    {
        using (_port)
        using (_bridge)
        using (_end)
        {
            await _end.CancelAsync();
            await _work;
            while (_held.Reader.TryRead(out var held))
            {
                Send(held.Frame);
            }
        }
    }

    private async Task TakeAsync(Lateness lateness, Random random, TimeProvider time, CancellationToken cancellationToken)
    {
        var buffer = new byte[LargestFrame];
        while (true)
        {
            int length;
            try
            {
                length = await _port.ReceiveAsync(buffer, cancellationToken);
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.NetworkDown or SocketError.InvalidArgument)
            {
                continue; // the cable was pulled, or the header cannot describe this frame; each is said once
            }

            if (lateness.Destinations?.Any(address => buffer.AsSpan(OffloadHeaderBytes).StartsWith(address)) == false)
            {
                continue;
            }

            var late = random.Next(100) < lateness.Percent;
            if (!late || lateness.Twice)
            {
                Send(buffer.AsSpan(0, length));
            }

            if (late && _held.Writer.TryWrite((time.GetTimestamp(), buffer[..length])))
            {
                Interlocked.Increment(ref _late);
            }
        }
    }

    private async Task ReleaseAsync(TimeSpan delay, TimeProvider time, CancellationToken cancellationToken)
    {
        while (await _held.Reader.WaitToReadAsync(cancellationToken) && _held.Reader.TryPeek(out var held))
        {
            if (delay - time.GetElapsedTime(held.Taken) is { Ticks: > 0 } left)
            {
                await Task.Delay(left, time, cancellationToken);
            }

            Send((await _held.Reader.ReadAsync(CancellationToken.None)).Frame);
        }
    }

    // What the bridge does not take is lost, as it would be without the relay.
    private void Send(ReadOnlySpan<byte> frame) => _bridge.Send(frame, SocketFlags.None, out _);

    private static Socket Open(string switchFile, string device, ushort frames)
    {
        var socket = NamespaceSocket.Open(
            switchFile, () => LinkSocket.Open(Libc.InterfaceIndex(device) is > 0 and var index ? index : throw new LabException($"the switch has no port {device}"), frames));
        Set(socket, PacketLevel, OffloadHeader, 1);
        return socket;
    }

    private static void Set(Socket socket, int level, int option, int value) => socket.SetRawSocketOption(level, option, BitConverter.GetBytes(value));
}
