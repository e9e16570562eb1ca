using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Trireme.Cluster.Clocks;

/// <summary>Tells the machines of other monitors the time, and asks for theirs.</summary>
/// <remarks>
/// The server sends 8 bytes of Unix milliseconds. If the client then sends a byte, it gets 1 if the server's
/// monitor is in a quorum. There is no TLS, because a machine with a wrong clock may reject every certificate.
/// </remarks>
internal sealed class ClockExchange(Func<CancellationToken, Task<bool>> isInQuorumAsync, TimeProvider time)
    : IDisposable
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(1.5);

    private Socket? _listener;

    /// <summary>Answers at this endpoint from now on, or nowhere.</summary>
    public void Listen(IPEndPoint? endpoint)
    {
        if (Equals(_listener?.LocalEndPoint, endpoint))
        {
            return;
        }

        Dispose();
        if (endpoint is not null)
        {
            _listener = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            _listener.Bind(endpoint);
            _listener.Listen();
            _ = AcceptAsync(_listener);
        }
    }

    public void Dispose() => Interlocked.Exchange(ref _listener, null)?.Dispose();

    /// <summary>Reads a peer's clock, and its monitor's state unless the clocks agree. Null if it does not answer.</summary>
    public async Task<PeerClock?> AskAsync(IPEndPoint peer, TimeSpan tolerance)
    {
        using var deadline = new CancellationTokenSource(s_timeout, time);
        using var socket = new Socket(peer.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        PeerClock? clock = null;
        try
        {
            var started = time.GetTimestamp();
            await socket.ConnectAsync(peer, deadline.Token);
            await using var stream = new NetworkStream(socket);
            var buffer = new byte[sizeof(long)];
            await stream.ReadExactlyAsync(buffer, deadline.Token);

            // The peer read its clock at some moment of the exchange.
            var offset =
                DateTimeOffset.FromUnixTimeMilliseconds(BinaryPrimitives.ReadInt64BigEndian(buffer)) - time.GetUtcNow();
            clock = new PeerClock(offset, offset + time.GetElapsedTime(started));
            if (clock.IsWithin(tolerance))
            {
                return clock;
            }

            await stream.WriteAsync(buffer.AsMemory(0, 1), deadline.Token);
            await stream.ReadExactlyAsync(buffer.AsMemory(0, 1), deadline.Token);
            return clock with { IsInQuorum = buffer[0] == 1 };
        }
        catch (Exception error) when (IsBrokenExchange(error) || error is ArgumentOutOfRangeException)
        {
            return clock;
        }
    }

    private static bool IsBrokenExchange(Exception error) =>
        error is SocketException or IOException or OperationCanceledException or ObjectDisposedException;

    private async Task AcceptAsync(Socket listener)
    {
        try
        {
            while (true)
            {
                _ = AnswerAsync(await listener.AcceptAsync());
            }
        }
        catch (Exception error) when (IsBrokenExchange(error))
        {
            // The next call of Listen opens the port again.
            Interlocked.CompareExchange(ref _listener, null, listener);
            listener.Dispose();
        }
    }

    private async Task AnswerAsync(Socket client)
    {
        using var deadline = new CancellationTokenSource(s_timeout, time);
        using var socket = client;
        try
        {
            var buffer = new byte[sizeof(long)];
            BinaryPrimitives.WriteInt64BigEndian(buffer, time.GetUtcNow().ToUnixTimeMilliseconds());
            await socket.SendAsync(buffer, deadline.Token);
            if (await socket.ReceiveAsync(buffer, deadline.Token) > 0)
            {
                buffer[0] = Convert.ToByte(await isInQuorumAsync(deadline.Token));
                await socket.SendAsync(buffer.AsMemory(0, 1), deadline.Token);
            }
        }
        catch (Exception error) when (IsBrokenExchange(error))
        {
            // The peer asks again in its next round.
        }
    }
}
