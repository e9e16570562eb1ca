using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Cluster.Members;
using Trireme.Cluster.Sides;

namespace Trireme.Volumes.Tests.Sides;

public sealed class LinkProbeTests : IDisposable
{
    private static readonly int[] s_cephPorts = [16800, 16801];

    private readonly List<Socket> _sockets = [];

    public void Dispose() => _sockets.ForEach(socket => socket.Dispose());

    [Theory]
    [InlineData("0200630A", "10.99.0.2")]
    [InlineData("000099FD000000000000000002000000", "fd99::2")]
    public void Only_peers_that_acknowledge_nothing_are_stalled(string hex, string address)
    {
        string[] table =
        [
            "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode",
            $"   0: {hex}:C350 {hex}:1A90 01 00000010:00000000 01:00000020 0000000A     0        0 11 2",
            $"   1: {hex}:C351 {hex}:1A91 01 00000010:00000000 01:00000020 00000002     0        0 12 2",
            $"   2: {hex}:C352 {hex}:1A92 01 00100000:00000000 04:00000020 00000000     0        9 13 2",
        ];

        Assert.Equal([new(IPAddress.Parse(address), 6800)], StalledConnections.Parse(table));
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

        var report = await new LinkProbe(IPAddress.Parse("127.70.0.1"), TimeProvider.System).TestAsync(
            side,
            s_cephPorts
        );

        Assert.Equal(expected, $"{report}");
    }

    private SideMachine Machine(string kind, int index)
    {
        var address = IPAddress.Parse($"127.70.0.{index + 2}");
        int[] silent = kind switch
        {
            "dead" => [Ports.SupervisorMetrics, Ports.Kubelet, .. s_cephPorts],
            "source-ports-filtered" => [Ports.Kubelet, .. s_cephPorts],
            "blocked" or "diskless-blocked" => s_cephPorts,
            "one-port-blocked" => s_cephPorts[..1],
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
}
