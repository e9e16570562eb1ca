using System.Net;
using Trireme.Cluster.VirtualIp;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.VirtualIp;

public sealed class VrrpProbeTests
{
    [Theory]
    [InlineData("10.9.0.", "/24", false)]
    [InlineData("10.9.0.", "/24", true)]
    [InlineData("fd00:9::", "/64 nodad", false)]
    [InlineData("fd00:9::", "/64 nodad", true)]
    public async Task Servers_hear_each_other_unless_vrrp_is_dropped(string prefix, string suffix, bool isDropped)
    {
        using NetworkNamespace one = new(),
            two = new();
        one.Connect($"{prefix}1{suffix}", two, $"{prefix}2{suffix}");
        if (isDropped)
        {
            const string Rule = "type filter hook input priority 0; meta l4proto 112 drop;";
            two.Inside("nft", "-f -", $"table inet test {{ chain input {{ {Rule} }}; }}").Succeeded();
        }

        IPAddress[] servers = [IPAddress.Parse($"{prefix}1"), IPAddress.Parse($"{prefix}2")];
        var timeout = TimeSpan.FromSeconds(isDropped ? 2 : 60);
        var token = TestContext.Current.CancellationToken;
        List<IPAddress>? unheard = null;
        await Task.WhenAll(
            one.RunWithinAsync(() =>
                VrrpProbe.FindSilentAsync(servers[0], servers, timeout, TimeProvider.System, token)
            ),
            two.RunWithinAsync(async () =>
                unheard = await VrrpProbe.FindSilentAsync(servers[1], servers, timeout, TimeProvider.System, token)
            )
        );

        Assert.Equal(isDropped ? servers[..1] : [], unheard);
    }
}
