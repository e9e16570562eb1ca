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
    private static readonly int[] s_cephPorts = [6800, 6801];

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
    ) => Assert.Equal(expected, await ReportAsync("working", machines));

    [Theory]
    [InlineData("working", "closed", "Refused")]
    [InlineData("working", "ceph-closed", "Refused")]
    [InlineData("ceph-closed", "closed", "Refused")]
    [InlineData("diskless-working working", "ceph-closed diskless-working", "Refused")]
    [InlineData("working", "ceph-closed working", "ReachesOtherSide")]
    [InlineData("working", "diskless-working", "ReachesOtherSide")]
    [InlineData("ceph-closed", "ceph-closed", "ReachesOtherSide")]
    [InlineData("working", "later-ports", "ReachesOtherSide")]
    [InlineData("later-ports", "ceph-closed", "Refused")]
    [InlineData("working", "source-ports-reset", "ReachesOtherSide")]
    [InlineData("source-ports-reset", "closed", "ReachesOtherSide")]
    [InlineData("closed", "closed", "ReachesOtherSide")]
    public async Task A_refusal_counts_only_for_ports_that_are_open_on_the_own_side(
        string own,
        string other,
        string expected
    ) => Assert.Equal(expected, await ReportAsync(own, other));

    [Fact]
    public async Task A_refused_connection_is_noticed()
    {
        var connects = new FailedConnects(TimeProvider.System);
        connects.Dismiss();

        var state = await PortProbe.TestAsync(
            new(AddressOf(1), 0),
            new(AddressOf(2), FreePort.Next()),
            TimeSpan.FromMinutes(1),
            TimeProvider.System
        );

        Assert.Equal(PortState.Closed, state);
        await Eventually.HoldsAsync(connects.AreRising, "failed connections rise");
    }

    // Each case has its own network. A process that another test is starting holds a closed listener until its exec.
    private async Task<string> ReportAsync(string own, string other)
    {
        using var network = new NetworkNamespace();
        var probe = new LinkProbe(AddressOf(1), new SlowTimers());
        var report = SplitReport.Check;
        await network.RunWithinAsync(async () => report = await probe.TestAsync(SideOf(own, 1), SideOf(other, 11), []));
        return $"{report}";

        Side SideOf(string machines, int firstHost) =>
            new("s", [.. machines.Split(' ').Select((kind, index) => Machine(kind, firstHost + index))]);
    }

    private static IPAddress AddressOf(int host) => IPAddress.Parse($"127.70.0.{host}");

    private SideMachine Machine(string kind, int host)
    {
        var address = AddressOf(host);
        int[] all = [Ports.SupervisorMetrics, Ports.Kubelet, .. s_cephPorts];
        int[] silent = kind switch
        {
            "dead" => all,
            "source-ports-filtered" => [Ports.Kubelet, .. s_cephPorts],
            "blocked" or "diskless-blocked" => s_cephPorts,
            "one-port-blocked" => s_cephPorts[..1],
            _ => [],
        };
        int[] closed = kind switch
        {
            "closed" => all,
            "ceph-closed" or "diskless-working" or "later-ports" => s_cephPorts,
            "source-ports-reset" => [Ports.Kubelet, .. s_cephPorts],
            _ => [],
        };
        foreach (var port in silent)
        {
            Silence(new(address, port));
        }

        int[] later = kind == "later-ports" ? [6808] : [];
        foreach (var port in all.Except(silent).Except(closed).Concat(later))
        {
            Listen(new(address, port), backlog: 10);
        }

        return new(kind, $"{address}", IsServer: true)
        {
            HasDisks = !kind.StartsWith("diskless", StringComparison.Ordinal),
        };
    }

    private void Listen(IPEndPoint endpoint, int backlog)
    {
        var listener = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        _sockets.Add(listener);
        listener.Bind(endpoint);
        listener.Listen(backlog);
    }

    // The kernel drops what comes for a listener whose queue is full.
    private void Silence(IPEndPoint endpoint)
    {
        Listen(endpoint, backlog: 0);
        var client = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        _sockets.Add(client);
        client.Connect(endpoint);
    }

    // On a busy host, a probe of a working port could otherwise time out.
    private sealed class SlowTimers : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime * 5, period);
    }
}
