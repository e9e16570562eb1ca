using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Supervision.Datastore;
using Trireme.Component.Kernel;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Supervision;

public sealed class PeerStreamWatchTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public void Silent_streams_are_dead_and_so_is_everything_to_a_peer_that_is_silent()
    {
        TcpConnection[] connections =
        [
            Connection("192.0.2.1:1001", "192.0.2.2:2380", silence: 5200, received: 3037, sent: 4),
            Connection("192.0.2.1:1002", "192.0.2.2:2380", silence: 1600, received: 3037, sent: 4),
            Connection("192.0.2.1:1003", "192.0.2.2:2380", silence: 0, received: 3037, sent: 4),
            Connection("192.0.2.1:1004", "192.0.2.2:2380", silence: 29000, received: 22, sent: 23),
            Connection("192.0.2.1:1005", "192.0.2.2:2380", silence: 60000, received: 3, sent: 70000),
            Connection("192.0.2.1:1007", "192.0.2.1:2380", silence: 7000, received: 0, sent: 1),
            Connection("[2001:db8::1]:1006", "[2001:db8::2]:2380", silence: 5000, received: 4, sent: 3),
        ];

        Assert.Equal([1001, 1006], new PeerStreamWatch(2380, PeerStreamWatch.Silence, NullLogger.Instance).DeadIn(connections).Select(c => c.Own.Port));

        static TcpConnection Connection(string own, string peer, int silence, int received, int sent) =>
            new(IPEndPoint.Parse(own), IPEndPoint.Parse(peer), TimeSpan.FromMilliseconds(silence), received, sent);
    }

    [Theory]
    [InlineData("127.0.0.1")]
    [InlineData("::1")]
    public async Task The_kernel_tells_the_ends_and_the_segments_of_a_connection(string address)
    {
        using var peer = new TcpListener(IPAddress.Parse(address), 0);
        peer.Start();
        using var reader = new Socket(peer.LocalEndpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        await reader.ConnectAsync(peer.LocalEndpoint, Stop);
        using var stream = await peer.AcceptSocketAsync(Stop);
        for (var i = 0; i < 3; i++)
        {
            await stream.SendAsync(new byte[1], Stop);
            await reader.ReceiveAsync(new byte[1], Stop);
        }

        var listed = Assert.Single(TcpSockets.ConnectionsTo(((IPEndPoint)peer.LocalEndpoint).Port));

        Assert.Equal(reader.LocalEndPoint, listed.Own);
        Assert.Equal(peer.LocalEndpoint, listed.Peer);
        Assert.InRange(listed.SegmentsIn, 3, 6); // a late acknowledgement causes a retransmission
        Assert.Equal(0, listed.SegmentsOut);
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
