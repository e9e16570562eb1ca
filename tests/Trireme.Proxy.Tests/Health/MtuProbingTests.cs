using Trireme.Proxy.Health;
using Trireme.TestKit;

namespace Trireme.Proxy.Tests.Health;

public sealed class MtuProbingTests
{
    [Theory]
    [InlineData("0", "first", "0")]
    [InlineData("1", "first", "1")]
    [InlineData("0", "second", "1")]
    public void The_next_proxy_undoes_only_what_a_proxy_set_since_the_boot(string before, string boot, string expected)
    {
        using var root = new TempDirectory();
        var (setting, bootId) = (root["net/ipv4/tcp_mtu_probing"], root["kernel/random/boot_id"]);
        Directory.CreateDirectory(root["net/ipv4"]);
        Directory.CreateDirectory(root["kernel/random"]);
        File.WriteAllText(setting, before);
        File.WriteAllText(bootId, "first");
        Assert.Null(new MtuProbing(root["state"], root.Path).Set(isNeeded: true));
        Assert.Equal("1", File.ReadAllText(setting));

        File.WriteAllText(bootId, boot);
        Assert.Null(new MtuProbing(root["state"], root.Path).Set(isNeeded: false));

        Assert.Equal(expected, File.ReadAllText(setting));
    }
}
