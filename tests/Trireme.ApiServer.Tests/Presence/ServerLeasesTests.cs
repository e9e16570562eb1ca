using System.Net;
using Trireme.ApiServer.Presence;

namespace Trireme.ApiServer.Tests.Presence;

public sealed class ServerLeasesTests
{
    [Fact]
    public void Two_servers_never_share_a_lease_and_one_keeps_its_own()
    {
        // Both may be on machines of one host name: a cloned image.
        var first = new ServerAddress(IPAddress.Parse("10.0.0.1"), 6443);
        var second = new ServerAddress(IPAddress.Parse("10.0.0.2"), 6443);
        Assert.NotEqual(ServerLeases.NameOf(first), ServerLeases.NameOf(second));
        Assert.NotEqual(ServerLeases.NameOf(first), ServerLeases.NameOf(first with { Port = 7443 }));
        Assert.Equal(ServerLeases.NameOf(first), ServerLeases.NameOf(new ServerAddress(IPAddress.Parse("10.0.0.1"), 6443)));
    }
}
