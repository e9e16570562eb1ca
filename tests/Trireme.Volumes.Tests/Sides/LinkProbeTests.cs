using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Cluster.Members;
using Trireme.Cluster.Sides;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Volumes.Tests.Sides;

public sealed class LinkProbeTests : IDisposable
{
    private static int s_lastNetwork;

    // Each case has its own addresses. A process that another test is starting holds a closed listener until its exec.
    private readonly int _network = Interlocked.Increment(ref s_lastNetwork);
    private readonly int[] _cephPorts = [FreePort.Next(), FreePort.Next()];
    private readonly List<Socket> _sockets = [];

    public void Dispose() => _sockets.ForEach(socket => socket.Dispose());

    [Fact]
    public async Task Only_a_peer_that_acknowledges_nothing_is_stalled()
    {
        var address = AddressOf(1);
        var (silent, hung) = (new IPEndPoint(address, 6800), new IPEndPoint(address, 6801));
        Silence(silent);
        Silence(hung);
        await _sockets[^1].SendAsync(new byte[100], TestContext.Current.CancellationToken);
        using var client = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        var connections = new StalledConnections(TimeProvider.System);

        _ = client.ConnectAsync(silent, TestContext.Current.CancellationToken).AsTask();

        await Eventually.HoldsAsync(() => connections.Read().Contains(silent), "the connection counts as stalled");
        Assert.DoesNotContain(hung, connections.Read());
    }

    [Theory]
    [InlineData("blocked", "StorageBlocked")]
    [InlineData("one-port-blocked", "ReachesOtherSide")]
    [InlineData("blocked working", "ReachesOtherSide")]
    [InlineData("blocked diskless-working", "StorageBlocked")]
    [InlineData("blocked dead", "StorageBlocked")]
    [InlineData("dead diskless-blocked", "ReachesOtherSide")]
    [InlineData("source-ports-filtered", "ReachesOtherSide")]
    [InlineData("dead dead", "CutOff")]
    public async Task Storage_is_blocked_if_its_ports_are_silent_on_each_live_machine_with_disks(
        string machines,
        string expected
    )
    {
        var side = new Side("s", [.. machines.Split(' ').Select(Machine)]);

        var report = await new LinkProbe(AddressOf(1), new SlowTimers()).TestAsync(side, _cephPorts);

        Assert.Equal(expected, $"{report}");
    }

    private IPAddress AddressOf(int host) => IPAddress.Parse($"127.70.{_network}.{host}");

    private SideMachine Machine(string kind, int index)
    {
        var address = AddressOf(index + 2);
        int[] silent = kind switch
        {
            "dead" => [Ports.SupervisorMetrics, Ports.Kubelet, .. _cephPorts],
            "source-ports-filtered" => [Ports.Kubelet, .. _cephPorts],
            "blocked" or "diskless-blocked" => _cephPorts,
            "one-port-blocked" => _cephPorts[..1],
            _ => [],
        };
        foreach (var port in silent)
        {
            Silence(new(address, port));
        }

        return new(kind, $"{address}", IsServer: true)
        {
            HasDisks = !kind.StartsWith("diskless", StringComparison.Ordinal),
        };
    }

    // The kernel drops what comes for a listener whose queue is full.
    private void Silence(IPEndPoint endpoint)
    {
        var listener = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        var client = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        _sockets.AddRange(listener, client);
        listener.Bind(endpoint);
        listener.Listen(0);
        client.Connect(endpoint);
    }

    // On a busy host, a probe of a working port could otherwise time out.
    private sealed class SlowTimers : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime * 5, period);
    }
}
