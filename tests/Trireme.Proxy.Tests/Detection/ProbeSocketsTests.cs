using System.Net;
using System.Net.Sockets;
using Trireme.Component.Reachability;
using Trireme.Proxy.Detection;
using Trireme.TestKit;

namespace Trireme.Proxy.Tests.Detection;

/// <summary>Real sockets on loopback. The test plays the peer.</summary>
public sealed class ProbeSocketsTests : IDisposable
{
    private static readonly Peer s_peer = new("peer", IPAddress.Loopback, []);
    private static readonly IPEndPoint s_anyPort = new(IPAddress.Loopback, 0);

    private readonly Socket _kubelet = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly UdpClient _proxy = new(s_anyPort);
    private readonly List<Opinion> _opinions = [];

    public ProbeSocketsTests() => _kubelet.Bind(s_anyPort);

    private IPEndPoint ProbePort => (IPEndPoint)_proxy.Client.LocalEndPoint!;

    public void Dispose()
    {
        _kubelet.Dispose();
        _proxy.Dispose();
    }

    [Fact]
    public async Task An_accepted_connection_counts_only_when_a_process_closes_it()
    {
        _kubelet.Listen();
        using var sockets = Open(s_anyPort);
        using var deadline = Eventually.Deadline();
        sockets.AskSecondOpinion(s_peer);
        await UntilAsync(sockets, Opinion.KernelAccepted);

        using (var connection = await _kubelet.AcceptAsync(deadline.Token))
        {
            Assert.Equal(0, await connection.ReceiveAsync(new byte[1], deadline.Token));
            sockets.DeliverOpinions((_, opinion) => _opinions.Add(opinion));
            Assert.Equal([Opinion.KernelAccepted], _opinions);
        }

        await UntilAsync(sockets, Opinion.KubeletAnswered);
    }

    [Fact]
    public async Task An_opinion_expires_only_on_the_detectors_clock()
    {
        _kubelet.Listen();
        using var sockets = Open(s_anyPort);
        sockets.AskSecondOpinion(s_peer);

        sockets.Now = 2000;
        await UntilAsync(sockets, Opinion.KernelAccepted);
        Assert.True(sockets.HasPendingOpinions);

        sockets.Now += FailureDetector.StepInterval;
        sockets.DeliverOpinions((_, opinion) => _opinions.Add(opinion));
        Assert.False(sockets.HasPendingOpinions);
    }

    [Fact]
    public async Task A_stopped_kubelet_refuses()
    {
        using var sockets = Open(s_anyPort);

        sockets.AskSecondOpinion(s_peer);

        await UntilAsync(sockets, Opinion.KubeletRefused);
    }

    [Fact]
    public async Task A_stopped_proxy_is_noticed_while_the_kubelet_is_silent()
    {
        _kubelet.Listen();
        _proxy.Connect(ProbePort); // The port stays reserved, but is closed to everyone else.
        using var sockets = Open(s_anyPort);

        sockets.AskSecondOpinion(s_peer);

        await UntilAsync(sockets, Opinion.ProbePortClosed);
    }

    [Fact]
    public async Task A_node_whose_port_is_taken_still_probes()
    {
        using var other = new UdpClient(s_anyPort);
        using var sockets = Open((IPEndPoint)other.Client.LocalEndPoint!);
        using var deadline = Eventually.Deadline();
        var probe = new ProbePacket(PacketKind.Probe, s_peer.Id, sockets.NewNonce());

        sockets.Send(s_peer, probe);

        Assert.NotNull(sockets.ListenError);
        Assert.Equal(probe, ProbePacket.Parse((await _proxy.ReceiveAsync(deadline.Token)).Buffer));
    }

    [Theory]
    [InlineData("127.0.0.1", "127.0.0.2", "192.0.2.1")]
    [InlineData("127.0.0.1", null, "192.0.2.1")]
    [InlineData("::1", "::1", "2001:db8::1")]
    [InlineData("::1", null, "2001:db8::1")]
    public async Task A_datagram_leaves_from_the_chosen_address_if_that_is_local(string to, string? from, string absent)
    {
        using var receiver = new UdpClient(new IPEndPoint(IPAddress.Parse(to), 0));
        using var sender = new Socket(SocketType.Dgram, ProtocolType.Udp);
        using var deadline = Eventually.Deadline();
        var target = (IPEndPoint)receiver.Client.LocalEndPoint!;

        Assert.False(SourcedDatagram.TrySend(sender, IPAddress.Parse(absent), target, [1]));
        Assert.True(SourcedDatagram.TrySend(sender, from is null ? null : IPAddress.Parse(from), target, [2]));

        var received = await receiver.ReceiveAsync(deadline.Token);
        Assert.Equal(2, Assert.Single(received.Buffer));
        Assert.Equal(from ?? to, received.RemoteEndPoint.Address.ToString());
    }

    [Fact]
    public async Task The_thread_finds_a_hung_peer_and_its_return_and_answers_probes_among_garbage()
    {
        _kubelet.Listen();
        using var sockets = Open(s_anyPort);
        using var stop = Eventually.Deadline();
        var detector = new FailureDetector("self", [new PeerStatus(s_peer, Verdict.Reachable, true, true)], sockets);
        var returned = false;
        detector.VerdictChanged += (_, verdict) => returned |= verdict == Verdict.Recovering;
        var thread = new DetectorThread(detector, sockets, TimeProvider.System);
        var running = thread.RunAsync(stop.Token);
        await Eventually.HoldsAsync(() => thread.View.Reported is ["peer"], "the peer is reported");

        var reply = await ReceiveAsync(PacketKind.Probe) with { Kind = PacketKind.Reply };
        while (_proxy.Available > 0)
        {
            await _proxy.ReceiveAsync(stop.Token);
        }

        var probe = new ProbePacket(PacketKind.Probe, Peer.IdOf("self"), 7).ToBytes();
        foreach (
            var datagram in (byte[][])
                [
                    [],
                    probe[..^1],
                    new byte[9000],
                    reply.ToBytes(),
                    probe,
                ]
        )
        {
            await _proxy.SendAsync(datagram, sockets.LocalEndPoint, stop.Token);
        }

        Assert.Equal(7ul, (await ReceiveAsync(PacketKind.StartingReply)).Nonce);
        Assert.True(returned);
        await stop.CancelAsync();
        await running;

        async Task<ProbePacket> ReceiveAsync(PacketKind kind)
        {
            while (true)
            {
                if (
                    ProbePacket.Parse((await _proxy.ReceiveAsync(stop.Token)).Buffer) is { } packet
                    && packet.Kind == kind
                )
                {
                    return packet;
                }
            }
        }
    }

    private ProbeSockets Open(IPEndPoint listen)
    {
        var sockets = new ProbeSockets(listen, _ => (ProbePort, (IPEndPoint)_kubelet.LocalEndPoint!));
        sockets.EnsureListening();
        return sockets;
    }

    private Task UntilAsync(ProbeSockets sockets, Opinion expected) =>
        Eventually.HoldsAsync(
            () =>
            {
                sockets.DeliverOpinions((_, opinion) => _opinions.Add(opinion));
                return _opinions.Contains(expected);
            },
            $"the opinion is {expected}"
        );
}
