using Trireme.Ingress.Acme;
using Trireme.Primitives;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Ingress.Tests;

/// <summary>With the real lego. Nothing listens at the account's CA, which a trial does not ask.</summary>
public sealed class DnsTrialTests : IDisposable
{
    private readonly TempDirectory _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_provider_with_its_credentials_passes() =>
        Assert.Equal(DnsTrialResult.Passed, await TryAsync("exec", "EXEC_PATH=/bin/false", "--dns.disable-cp"));

    [Fact]
    public async Task A_proxy_a_private_CA_and_an_external_account_do_not_disturb_it()
    {
        var proxy = $"http://127.0.0.1:{FreePort.Next()}";
        var environment = $"EXEC_PATH=/bin/false\nHTTPS_PROXY={proxy}\nLEGO_CA_CERTIFICATES={_folder["root.crt"]}";

        var result = await TryAsync("exec", environment, "--eab", "--kid=id", "--hmac=c2VjcmV0c2VjcmV0");

        Assert.Equal(DnsTrialResult.Passed, result);
    }

    [Theory]
    [InlineData("cloudflare", "", "cloudflare")]
    [InlineData("typo", "", "unrecognized DNS provider: typo. Check the code")]
    [InlineData("exec", "", "missing: EXEC_PATH")]
    [InlineData("exec", "EXEC_PATH=/bin/false", "not defined: -typo", "--typo")]
    public async Task A_mistake_is_named(string provider, string environment, string text, params string[] flags)
    {
        var error = await Assert.ThrowsAsync<ConfigurationException>(() => TryAsync(provider, environment, flags));

        Assert.StartsWith($"lego cannot use the DNS provider {provider}: ", error.Message, StringComparison.Ordinal);
        Assert.Contains(text, error.Message.Split(": ", 2)[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_lego_nothing_is_refused()
    {
        var options = Account("exec") with { Program = _folder["missing"] };

        Assert.Equal(
            DnsTrialResult.LegoIsMissing,
            await new DnsTrial(options, TimeProvider.System).RunAsync(Rig.Token)
        );
    }

    private static AcmeOptions Account(string provider) =>
        new("ops@example.org", new Uri("https://127.0.0.1:1/dir")) { DnsProvider = provider };

    private async Task<DnsTrialResult> TryAsync(string provider, string environment, params string[] flags)
    {
        await File.WriteAllTextAsync(_folder["environment"], environment, Rig.Token);
        var options = Account(provider) with { EnvironmentFile = _folder["environment"], Arguments = flags };
        return await new DnsTrial(options, TimeProvider.System).RunAsync(Rig.Token);
    }
}
