using System.Net;
using Trireme.Cluster.Daemons;

namespace Trireme.Volumes.Tests.Members;

public sealed class StaleConnectionsTests
{
    // With only one local port to choose from, a socket connects to itself.
    private const string Script = """
        ip link set lo up
        for address in $0 $1; do
          ip address add $address dev lo nodad
          until ip route get $address | grep -q ^local; do :; done
          for port in 6800 8080; do
            echo $port $port > /proc/sys/net/ipv4/ip_local_port_range
            exec {socket}<> /dev/tcp/$address/$port
          done
        done
        ip address flush to $0
        ss -KHnt $2 > /dev/null
        ss -Hnt | awk '{ print $4 }' | tr -d '[]' | LC_ALL=C sort
        """;

    [Theory]
    [InlineData("192.0.2.1", "192.0.2.2")]
    [InlineData("2001:db8::1", "2001:db8::2")]
    public async Task Only_connections_to_Ceph_from_a_lost_address_are_reset(string lost, string kept)
    {
        var filter = StaleConnections.FilterFor([IPAddress.IPv6Loopback, IPAddress.Parse(kept)]);

        var left = await CephPrograms.RunAsync(
            "unshare",
            ["--net", "bash", "-ecf", Script, lost, kept, filter],
            TestContext.Current.CancellationToken
        );

        Assert.Equal($"{lost}:8080\n{kept}:6800\n{kept}:8080", left.Trim());
    }
}
