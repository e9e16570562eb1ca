using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Trireme.Component.Lifetime;

namespace Trireme.Cluster.Balancing;

/// <summary>A client's connection and the one to a server, with bytes copied both ways until either ends.</summary>
/// <remarks>One that was there before this process was halted ends: a request that waited in it must not reach a server when its client has gone on without an answer.</remarks>
internal sealed class BalancedConnection(Socket client, Socket server, HaltWatch watch, TimeProvider time) : IDisposable
{
    // Large enough that a big list is copied in few system calls. Held only while bytes flow: an idle watch holds no buffer.
    private const int BufferSize = 128 * 1024;

    private const int Stopped = int.MinValue;

    // As long as a packet takes.
    private static readonly TimeSpan s_breath = TimeSpan.FromMilliseconds(1);

    private readonly int _halts = watch.Halts;
    private int _inHand; // directions that have bytes which they have read and not passed on yet
    private long _answeredAt; // 0 until the server has sent something

    /// <summary>The address at which the client reached this machine.</summary>
    public IPAddress? ReachedAt { get; } = (client.LocalEndPoint as IPEndPoint)?.Address;

    /// <summary>Copies until both directions have ended or one has failed.</summary>
    /// <param name="pause">Ends the copying earlier, with every byte that was read passed on: somebody else goes on with the sockets.</param>
    public async Task CopyAsync(CancellationToken pause)
    {
        var up = CopyAsync(client, server, pause);
        var down = CopyAsync(server, client, pause);
        await Task.WhenAll(up, down);
    }

    /// <summary>Whether the server has sent something that recently.</summary>
    public bool HasAnsweredWithin(TimeSpan period) => Volatile.Read(ref _answeredAt) is not 0 and var at && time.GetElapsedTime(at) < period;

    /// <summary>Cuts both connections.</summary>
    public void Abort()
    {
        // Reset, not an orderly end: half an answer must not look like a whole one.
        Reset(client);
        Reset(server);
    }

    public void Dispose()
    {
        client.Dispose();
        server.Dispose();
    }

    private async Task CopyAsync(Socket from, Socket to, CancellationToken pause)
    {
        try
        {
            while (await HasBytesAsync(from, pause) && TryTakeInHand())
            {
                try
                {
                    if (!await PassOnAsync(from, to, pause))
                    {
                        return;
                    }
                }
                finally
                {
                    Interlocked.Decrement(ref _inHand);
                }
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            Abort();
        }
    }

    // False when the copying is to end here.
    private async ValueTask<bool> HasBytesAsync(Socket from, CancellationToken pause)
    {
        try
        {
            await from.ReceiveAsync(Memory<byte>.Empty, pause); // completes when there is something to read
            return true;
        }
        catch (OperationCanceledException)
        {
            // Whoever cannot get rid of the other direction's bytes may wait until somebody takes its own.
            while (!TryStop())
            {
                await Task.Delay(s_breath, time, CancellationToken.None);
                if (!TryStop() && from.Available > 0)
                {
                    return true;
                }
            }

            return false;
        }
    }

    private async ValueTask<bool> PassOnAsync(Socket from, Socket to, CancellationToken pause)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(BufferSize);
        try
        {
            var certain = from.Available > 0; // else it is the end, or the socket woke for nothing
            do
            {
                var received = await from.ReceiveAsync(buffer, certain ? CancellationToken.None : pause);
                if (watch.Halts != _halts)
                {
                    Abort();
                    return false;
                }

                if (received == 0)
                {
                    to.Shutdown(SocketShutdown.Send);
                    return false;
                }

                if (from == server)
                {
                    Volatile.Write(ref _answeredAt, time.GetTimestamp());
                }

                await SendAllAsync(to, buffer.AsMemory(0, received));
                certain = from.Available > 0;
            }
            while (certain && !pause.IsCancellationRequested);

            return true;
        }
        catch (OperationCanceledException)
        {
            return true;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    private bool TryTakeInHand()
    {
        var inHand = Volatile.Read(ref _inHand);
        while (inHand != Stopped)
        {
            var before = Interlocked.CompareExchange(ref _inHand, inHand + 1, inHand);
            if (before == inHand)
            {
                return true;
            }

            inHand = before;
        }

        return false;
    }

    private bool TryStop() => Interlocked.CompareExchange(ref _inHand, Stopped, 0) is 0 or Stopped;

    private static async ValueTask SendAllAsync(Socket to, ReadOnlyMemory<byte> bytes)
    {
        while (bytes.Length > 0)
        {
            var sent = await to.SendAsync(bytes);
            bytes = bytes[sent..];
        }
    }

    private static void Reset(Socket socket)
    {
        try
        {
            socket.LingerState = new LingerOption(true, 0);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // It has ended already.
        }

        socket.Dispose();
    }
}
