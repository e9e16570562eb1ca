using System.Buffers;
using System.Text;
using Trireme.Api.Routes;
using Trireme.Ingress.Serving;

namespace Trireme.Ingress.Tests;

public sealed class ProxyTrustTests(ServingRig rig) : IClassFixture<ServingRig>
{
    private const string V2 = "\r\n\r\n\0\r\nQUIT\n";
    private const string Addresses = "\u00c0\0\u0002\u0007" + "\u00c0\0\u0002\u0001" + "\0\u0009\0P";

    [Theory]
    [InlineData("PROXY TCP4 192.0.2.7 192.0.2.1 9 80\r\n", "192.0.2.7:9")]
    [InlineData("PROXY TCP6 2001:db8::7 ::1 9 80\r\n", "[2001:db8::7]:9")]
    [InlineData("PROXY TCP6 ::ffff:192.0.2.7 ::1 9 80\r\n", "192.0.2.7:9")]
    [InlineData("PROXY UNKNOWN\r\n", null)]
    [InlineData(V2 + "!\u0011\0\u000f" + Addresses + "\u0004\0\0", "192.0.2.7:9")]
    [InlineData(V2 + " \0\0\0", null)]
    public void A_header_is_read_once_it_is_whole(string header, string? expected)
    {
        var bytes = Encoding.Latin1.GetBytes(header + "GET /");
        Assert.Equal(OperationStatus.Done, ProxyProtocol.Parse(bytes, out var length, out var client));
        Assert.Equal((header.Length, expected), (length, client?.ToString()));
        Assert.All(Enumerable.Range(0, length), part =>
            Assert.Equal(OperationStatus.NeedMoreData, ProxyProtocol.Parse(bytes.AsSpan(0, part), out _, out _))
        );
    }

    [Theory]
    [InlineData("GET /")]
    [InlineData("PROXY \r\n")]
    [InlineData("PROXY TCP4 name 192.0.2.1 9 80\r\n")]
    [InlineData(V2 + "!!\0\u000c" + Addresses)]
    [InlineData(V2 + "1\u0011\0\u000c" + Addresses)]
    public void Anything_else_is_refused(string header) =>
        Assert.Equal(OperationStatus.InvalidData, ProxyProtocol.Parse(Encoding.Latin1.GetBytes(header), out _, out _));

    [Fact]
    public async Task Only_listed_peers_can_state_the_address_of_a_client()
    {
        const string Https = "X-Forwarded-Proto: https";
        const string Allowed = "X-Forwarded-For: 192.0.2.7";
        var site = await Site.CreateAsync(rig, tls: true);
        await site.ApplyAsync("i", "/", "allowlist-source-range=192.0.2.7,127.0.0.1", "force-ssl-redirect=true");
        var url = site.Host + "/";
        Assert.Equal("308", await site.AskAsync("/", Https, Allowed));
        Assert.Equal("refused", await From("192.0.2.7").HandshakeAsync(site.Host));

        await TrustAsync($"{ProxyTrust.TrustedProxies}: '127.0.0.1, 10.0.0.0/8'");
        await Rig.BecomesAsync("200 192.0.2.7", () =>
            site.HeaderAsync("/", "Saw-X-Real-IP", Https, Allowed + ", 10.1.1.1")
        );
        Assert.Equal("403", await site.AskAsync("/", Https, Allowed + ", 198.51.100.1"));
        Assert.Equal("403", await site.AskAsync("/", Https, Allowed + ", unknown"));

        Assert.Contains("CIDRs", await TrustAsync($"{ProxyTrust.TrustedProxies}: localhost"), StringComparison.Ordinal);
        await Rig.BecomesAsync("403", () => site.Secure.AskAsync(url));

        await TrustAsync($"{ProxyTrust.ProxyProtocol}: 127.0.0.1");
        await Rig.BecomesAsync("refused", () => site.Secure.HandshakeAsync(site.Host));
        Assert.Equal(
            ("a /", "403"),
            (await From("192.0.2.7").AskAsync(url), await From("192.0.2.8").AskAsync(url, Allowed))
        );
        using var overHttp2 = await From("192.0.2.7").SendAsync(url, null, http2: true);
        Assert.Equal("192.0.2.7", overHttp2.Header("Saw-X-Forwarded-For"));

        Visitor From(string client) =>
            rig.Own(new Visitor(site.Secure.Port, true, preamble: $"PROXY TCP4 {client} 192.0.2.1 9 443\r\n"));
    }

    private Task<string> TrustAsync(string annotation) =>
        rig.ApplyAsync(
            "IngressClass",
            null,
            "trireme",
            "spec: {controller: trireme.dev/ingress-controller}",
            $"annotations: {{{annotation}}}"
        );
}
