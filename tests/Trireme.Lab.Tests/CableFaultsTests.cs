using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Trireme.Lab.Cables;
using Trireme.Lab.Network;
using Trireme.Lab.Readiness;
using Trireme.TestKit;

namespace Trireme.Lab.Tests;

/// <summary>Nothing waits for what does not come: datagrams are sent, the fault is mended, and what has not come before a last one is lost.</summary>
public sealed class CableFaultsTests(SmallLab small) : IClassFixture<SmallLab>, IAsyncLifetime
{
    private const string One = "server-1", Two = "server-2", Three = "server-3";
    private const byte Last = 255;

    private readonly CableFaults _cables = new(small.Lab.Spec);
    private readonly CancellationTokenSource _deadline = Eventually.Deadline();
    private readonly List<Socket> _sockets = [];

    private CancellationToken Cancelled => _deadline.Token;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        _sockets.ForEach(s => s.Dispose());
        _deadline.Dispose();
        await _cables.MendAsync(CancellationToken.None);
    }

    [Fact]
    public async Task A_partition_cuts_the_ways_that_are_named_and_no_others()
    {
        var ways = Way.Between([One, Two, Three], [One, Two, Three, Way.Host]).ToList();

        var lost = await LostAsync(ways, () => _cables.DropAsync(Way.Between([One, Two], [Three, Way.Host]), Frames.All, Cancelled));

        Assert.Equal(ways.Where(w => (w.From is One or Two) != (w.To is One or Two)), lost);
    }

    [Fact]
    public async Task A_cut_of_one_way_leaves_the_other_also_when_neighbours_have_to_be_found_anew()
    {
        var lost = await LostAsync([new(One, Two), new(Two, One)], async () =>
        {
            await _cables.DropAsync([new(One, Two)], Frames.ButNeighbourDiscovery, Cancelled);
            await small.Lab.Machine(Two).RunAsync(["ip", "neigh", "flush", "all"], Cancelled);
            var line = await LineAsync(Two, One, greet: false);
            line.Send(0);
            await line.ReceiveAsync(Cancelled);
        });

        Assert.Equal([new Way(One, Two)], lost);
    }

    [Fact]
    public async Task Loss_takes_some_and_not_all()
    {
        var line = await LineAsync(One, Two);
        await _cables.DropAsync([new(One, Two)], Frames.Percent(50), Cancelled);

        line.SendMany(100);

        Assert.InRange((await MendAndReadAsync(line)).Count, 1, 99);
    }

    [Theory]
    [InlineData(null)]
    [InlineData(Two)]
    public async Task A_fault_tells_whether_it_has_hit_a_packet(string? machine)
    {
        var line = await LineAsync(One, Two);
        var port = ((IPEndPoint)line.Receiver.LocalEndPoint!).Port;
        await (machine is null
            ? _cables.DropAsync([new(One, Two)], Frames.LongerThan(1000), Cancelled)
            : _cables.FilterUdpAsync(machine, port, percent: 100, reject: false, Cancelled));
        Assert.False(await _cables.HasMatchedAsync(machine, Cancelled));

        line.Send(1, bytes: 1200);

        await Eventually.HoldsAsync(async () => await _cables.HasMatchedAsync(machine, Cancelled), "it is counted");
        Assert.Empty(await MendAndReadAsync(line));
    }

    [Fact]
    public async Task A_small_mtu_takes_large_packets_only()
    {
        const int Headers = 28;
        var line = await LineAsync(One, Two);
        await _cables.DropAsync([new(One, Two)], Frames.LongerThan(1000), Cancelled);

        line.Send(1, 1001 - Headers);
        line.Send(2, 1000 - Headers);

        Assert.Equal([2], await MendAndReadAsync(line));
    }

    [Theory]
    [InlineData(One, Two)]
    [InlineData(Two, One)]
    public async Task A_narrow_link_loses_a_burst_in_either_direction_and_a_mended_one_does_not(string from, string to)
    {
        var line = await LineAsync(from, to);
        await _cables.NarrowAsync(One, kilobitsPerSecond: 1, Cancelled);

        line.SendMany(50, bytes: 1000);
        Assert.InRange((await MendAndReadAsync(line)).Count, 1, 49);

        line.SendMany(50, bytes: 1000);
        Assert.Equal(50, (await MendAndReadAsync(line)).Count);
    }

    [Fact]
    public async Task A_cut_of_a_port_leaves_the_other_ports()
    {
        var (cut, other) = (Listen(Two), Listen(Two));
        await _cables.DropAsync(Way.Between([One], [Two]), Frames.OfPort(((IPEndPoint)cut.LocalEndPoint!).Port), Cancelled);

        var waiting = ConnectAsync(One, cut);
        await ConnectAsync(One, other);
        await ConnectAsync(Three, cut);
        Assert.False(waiting.IsCompleted);

        await _cables.MendAsync(Cancelled);
        await waiting;
    }

    [Fact]
    public async Task A_blocked_machine_does_not_even_reach_its_own_port_and_others_do()
    {
        var own = Listen(One);
        await _cables.BlockAsync(One, ((IPEndPoint)own.LocalEndPoint!).Port, Cancelled);

        var waiting = ConnectAsync(One, own);
        await ConnectAsync(Two, own);
        Assert.False(waiting.IsCompleted);

        await _cables.MendAsync(Cancelled);
        await waiting;
    }

    [Fact]
    public async Task Late_frames_wait_for_the_clock_and_keep_their_order()
    {
        var (line, time) = (await LineAsync(One, Two), new FakeTimeProvider());
        await using var relay = await _cables.RelayAsync(One, new(100, TimeSpan.FromHours(1)), new Random(1), time, Cancelled);

        line.SendMany(50);
        await Eventually.HoldsAsync(() => relay.Late >= 50, "the relay holds them");
        Assert.Equal(0, line.Receiver.Available);

        var arrived = line.ReceiveAsync(50, Cancelled);
        await Eventually.HoldsAsync(
            () =>
            {
                time.Advance(TimeSpan.FromHours(1));
                return arrived.IsCompleted;
            },
            "they have come");
        Assert.Equal(Enumerable.Range(0, 50), await arrived);
    }

    [Fact]
    public async Task Frames_that_are_not_late_overtake_and_the_end_of_the_relay_loses_none()
    {
        var line = await LineAsync(One, Two);
        List<int> arrived = [];
        await using (await _cables.RelayAsync(One, new(50, TimeSpan.FromHours(1)), new Random(1), new FakeTimeProvider(), Cancelled))
        {
            // Once one of the second half has come, the relay has seen all of the first.
            line.SendMany(100);
            while (arrived is not [.., >= 50])
            {
                arrived.Add(await line.ReceiveAsync(Cancelled));
            }

            Assert.InRange(arrived.Count, 2, 50);
            await _cables.PassAsync(Cancelled);
        }

        arrived.AddRange(await MendAndReadAsync(line));
        Assert.Equal(Enumerable.Range(0, 50), arrived.Where(n => n < 50).Order());
    }

    [Fact]
    public async Task Frames_come_twice()
    {
        var line = await LineAsync(One, Two);
        await using var relay = await _cables.RelayAsync(One, new(100, TimeSpan.Zero, Twice: true), new Random(1), TimeProvider.System, Cancelled);

        line.SendMany(3);

        Assert.Equal([0, 0, 1, 1, 2, 2], (await line.ReceiveAsync(6, Cancelled)).Order());
    }

    [Fact]
    public async Task A_stream_of_large_frames_without_checksums_comes_through_the_relay_unharmed()
    {
        var listener = Listen(Two);
        var sent = System.Security.Cryptography.RandomNumberGenerator.GetBytes(4 << 20);
        await using var relay = await _cables.RelayAsync(One, new(100, TimeSpan.FromMilliseconds(1)), new Random(1), TimeProvider.System, Cancelled);
        await using var writer = new NetworkStream(await ConnectAsync(One, listener));
        await using var reader = new NetworkStream(await listener.AcceptAsync(Cancelled), ownsSocket: true);

        var received = new byte[sent.Length];
        await Task.WhenAll(writer.WriteAsync(sent, Cancelled).AsTask(), reader.ReadExactlyAsync(received, Cancelled).AsTask());

        Assert.True(sent.AsSpan().SequenceEqual(received));
        Assert.InRange(relay.Late, sent.Length >> 16, sent.Length / 1500); // more frames would be small ones
    }

    [Fact]
    public async Task A_machine_whose_relay_has_died_is_mute_until_the_cables_are_mended()
    {
        var lost = await LostAsync([new(One, Two), new(Two, One)], async () =>
            await (await _cables.RelayAsync(One, new(0, TimeSpan.Zero), new Random(1), TimeProvider.System, Cancelled)).DisposeAsync());

        Assert.Equal([new Way(One, Two)], lost);
    }

    private async Task<List<Way>> LostAsync(List<Way> ways, Func<Task> fault)
    {
        var lines = await Task.WhenAll(ways.Select(w => LineAsync(w.From, w.To)));
        await fault();
        Array.ForEach(lines, line => line.Send(0));
        await _cables.MendAsync(Cancelled);
        var arrived = await Task.WhenAll(lines.Select(line => line.RestAsync(Cancelled)));
        return [.. ways.Where((_, i) => arrived[i].Count == 0)];
    }

    private async Task<List<int>> MendAndReadAsync(Line line)
    {
        await _cables.MendAsync(Cancelled);
        return await line.RestAsync(Cancelled);
    }

    // Greeted, the two know each other: else datagrams would wait for that, and outlast the fault.
    private async Task<Line> LineAsync(string from, string to, bool greet = true)
    {
        var line = new Line(Open(from, SocketType.Dgram), Open(to, SocketType.Dgram));
        await line.Sender.ConnectAsync(line.Receiver.LocalEndPoint!, Cancelled);
        if (greet)
        {
            await line.RestAsync(Cancelled);
        }

        return line;
    }

    private Socket Listen(string end)
    {
        var socket = Open(end, SocketType.Stream);
        socket.Listen();
        return socket;
    }

    private async Task<Socket> ConnectAsync(string from, Socket listener)
    {
        var socket = Open(from, SocketType.Stream);
        await socket.ConnectAsync(listener.LocalEndPoint!, Cancelled);
        return socket;
    }

    // Ports by count: one that the kernel chose might be, on another machine, the one that is cut.
    private Socket Open(string end, SocketType type)
    {
        var socket = NamespaceSocket.Open(LabNetwork.FileOf(small.Lab.Network.NamespaceOf(end)), AddressFamily.InterNetwork, type, ProtocolType.Unspecified);
        _sockets.Add(socket);
        socket.Bind(new IPEndPoint(IPAddress.Parse(end == Way.Host ? small.Lab.Spec.Addresses.Host : small.Lab.Spec.Machine(end).Address), small.NextPort()));
        return socket;
    }

    /// <summary>Datagrams with a number each.</summary>
    private sealed record Line(Socket Sender, Socket Receiver)
    {
        public void Send(int number, int bytes = 1) => Sender.Send([(byte)number, .. new byte[bytes - 1]]);

        public void SendMany(int count, int bytes = 1) => Enumerable.Range(0, count).ToList().ForEach(number => Send(number, bytes));

        public async Task<int> ReceiveAsync(CancellationToken cancellationToken)
        {
            var datagram = new byte[1500];
            await Receiver.ReceiveAsync(datagram, cancellationToken);
            return datagram[0];
        }

        public async Task<List<int>> ReceiveAsync(int count, CancellationToken cancellationToken)
        {
            List<int> numbers = [];
            while (numbers.Count < count)
            {
                numbers.Add(await ReceiveAsync(cancellationToken));
            }

            return numbers;
        }

        /// <summary>Sends a last one, and returns what comes before it.</summary>
        public async Task<List<int>> RestAsync(CancellationToken cancellationToken)
        {
            Send(Last);
            List<int> numbers = [];
            while (await ReceiveAsync(cancellationToken) is not Last and var number)
            {
                numbers.Add(number);
            }

            return numbers;
        }
    }
}
