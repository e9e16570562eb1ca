using System.Net;
using Trireme.Primitives;

namespace Trireme.Cluster.Tests;

public class ProxySettingsTests
{
    private static readonly MachineConfig s_machine = new()
    {
        Name = "a",
        AdvertiseAddress = IPAddress.Parse("192.0.2.1"),
        VirtualIP = IPAddress.Parse("192.0.2.9"),
    };

    [Theory]
    [InlineData("https://registry.example.org", "secure")]
    [InlineData("http://203.0.113.1:9000", "plain")]
    [InlineData("https://git.corp.test", null)]
    [InlineData("https://198.51.100.7", null)]
    [InlineData("http://127.0.0.1:2381", null)]
    [InlineData("https://192.0.2.1:10250", null)]
    [InlineData("https://192.0.2.9", null)]
    [InlineData("http://10.96.3.4:9093", null)]
    [InlineData("http://10.201.1.2", null)]
    [InlineData("https://dex.auth.svc", null)]
    [InlineData("https://dex.auth.svc.cluster.local", null)]
    public void The_environment_becomes_settings_that_exempt_the_cluster(string url, string? proxy)
    {
        var environment = new Dictionary<string, string>
        {
            ["http_proxy"] = "plain:3128",
            ["HTTPS_PROXY"] = "http://secure:3128",
            ["no_proxy"] = ".corp.test, 198.51.100.0/24",
        };
        var saved = s_machine.WithProxyFrom(name => environment.GetValueOrDefault(name)).ToYaml();

        using var handler = MachineConfig.Parse(saved, "test").OutboundProxy().Configure(new SocketsHttpHandler());

        Assert.Equal(proxy, handler.Proxy!.GetProxy(new Uri(url))?.Host);
    }

    [Fact]
    public void Settings_win_over_the_environment()
    {
        var config = s_machine with { HttpsProxy = "http://chosen:3128" };

        Assert.Equal(config, config.WithProxyFrom(_ => "http://other:3128"));
    }

    [Fact]
    public void An_invalid_url_is_refused_without_showing_its_password()
    {
        const string Yaml = "apiVersion: trireme.dev/v1alpha1\nkind: MachineConfig\nhttpsProxy: ftp://u:hunter2@proxy";

        var error = Assert.Throws<ConfigurationException>(() => MachineConfig.ParseWishes(Yaml, "test"));

        Assert.Contains("line 3: httpsProxy", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", error.ToString(), StringComparison.Ordinal);
    }
}
