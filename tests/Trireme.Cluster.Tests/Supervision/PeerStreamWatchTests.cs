using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Supervision;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class PeerStreamWatchTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public void Silent_streams_are_dead_and_so_is_everything_to_a_peer_that_is_silent()
    {
        const string Listing = """
            0 0 192.0.2.1:1001 192.0.2.2:2380 cubic segs_in:3040 data_segs_out:4 data_segs_in:3037 lastsnd:149652 lastrcv:5200 lastack:5200
            0 0 192.0.2.1:1002 192.0.2.2:2380 cubic segs_in:3040 data_segs_out:4 data_segs_in:3037 lastsnd:149652 lastrcv:1600
            0 0 192.0.2.1:1003 192.0.2.2:2380 cubic segs_in:3040 data_segs_out:4 data_segs_in:3037 lastsnd:149652
            0 0 192.0.2.1:1004 192.0.2.2:2380 cubic segs_in:25 data_segs_out:23 data_segs_in:22 lastsnd:29000 lastrcv:29000
            0 0 192.0.2.1:1005 192.0.2.2:2380 cubic segs_in:9000 data_segs_out:70000 data_segs_in:3 lastsnd:8000 lastrcv:60000
            0 0 192.0.2.1:1007 192.0.2.1:2380 cubic data_segs_out:1 lastrcv:7000
            0 0 [2001:db8::1]:1006 [2001:db8::2]:2380	cubic data_segs_out:3 data_segs_in:4 lastrcv:5000

            """;

        Assert.Equal([1001, 1006], new PeerStreamWatch(2380, PeerStreamWatch.Silence, NullLogger.Instance).DeadIn(Listing).Select(c => c.Own.Port));
    }

    [Fact]
    public async Task The_reader_of_a_silent_stream_gets_an_error()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "ending sockets needs root");
        using var peer = new TcpListener(IPAddress.Parse("127.0.0.2"), 0);
        peer.Start();
        using var reader = await ConnectAsync(peer);
        using var stream = await peer.AcceptSocketAsync(Stop);
        using var elsewhere = new TcpListener(IPAddress.Parse("127.0.0.2"), 0);
        elsewhere.Start();
        using var bystander = await ConnectAsync(elsewhere);
        using var friend = await elsewhere.AcceptSocketAsync(Stop);

        var watch = new PeerStreamWatch(((IPEndPoint)peer.LocalEndpoint).Port, TimeSpan.FromMilliseconds(50), NullLogger.Instance);
        var reading = reader.ReceiveAsync(new byte[1], Stop).AsTask();
        await Eventually.HoldsAsync(
            async () =>
            {
                await watch.LookAsync(Stop);
                return reading.IsCompleted;
            },
            "the stream has ended");

        await Assert.ThrowsAsync<SocketException>(() => reading);
        Assert.Equal(await friend.SendAsync(new byte[1], Stop), await bystander.ReceiveAsync(new byte[1], Stop));

        static async Task<Socket> ConnectAsync(TcpListener listener)
        {
            var socket = new Socket(listener.LocalEndpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(listener.LocalEndpoint, Stop);
            return socket;
        }
    }
}
