using System.Net;
using System.Net.Sockets;
using Trireme.Cluster.Members;
using Trireme.Cluster.Sides;

namespace Trireme.Volumes.Tests.Sides;

public sealed class LinkProbeTests
{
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
    [InlineData(1, false, false)]
    [InlineData(2, false, true)]
    [InlineData(2, true, false)]
    public async Task Storage_is_blocked_if_several_ports_are_silent_on_the_whole_side(
        int silentPorts,
        bool hasWorkingMachine,
        bool isBlocked
    )
    {
        var (own, peer) = (IPAddress.Parse("127.70.0.1"), IPAddress.Parse("127.70.0.2"));
        SideMachine[] machines = [new("a", $"{peer}", true), new("b", "127.70.0.3", false)];
        List<Socket> sockets = [];
        try
        {
            List<int> ports = [.. Enumerable.Range(0, silentPorts).Select(_ => Silence(peer, sockets))];
            var side = new Side("s", hasWorkingMachine ? machines : machines[..1]);

            var report = await new LinkProbe(TimeProvider.System).TestAsync(own, side, ports);

            Assert.Equal(isBlocked ? SplitReport.StorageBlocked : SplitReport.ReachesOtherSide, report);
        }
        finally
        {
            sockets.ForEach(socket => socket.Dispose());
        }
    }

    // The kernel drops what comes for a listener whose queue is full.
    private static int Silence(IPAddress address, List<Socket> sockets)
    {
        var listener = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        var client = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        sockets.AddRange(listener, client);
        listener.Bind(new IPEndPoint(address, 0));
        listener.Listen(0);
        client.Connect(listener.LocalEndPoint!);
        return ((IPEndPoint)listener.LocalEndPoint!).Port;
    }
}
