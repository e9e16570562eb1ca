using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Who gets the certificate when an Ingress and a Gateway of different namespaces name one host.</summary>
public sealed class AcmeOwnerTests : AcmeScenario
{
    private const string GatewayFront = "trireme-gateway-g";

    [Fact]
    public async Task A_stranger_gets_no_certificate_for_the_host_of_a_gateway_by_sharing_it()
    {
        await PrepareAsync();
        var owner = await ApplyGatewayAsync(null, "shop.test");
        Rig.Start("one", options => options with { Acme = Pebble.Account });
        await Pebble.StartAsync((await Rig.VisitorAsync(owner, GatewayFront)).Port);
        await Rig.GiveAddressAsync(Own, Front, "192.0.2.50");
        await Rig.GiveAddressAsync(owner, GatewayFront, "192.0.2.51");
        await HasNamesAsync("tls", "shop.test", owner);

        // With a second host, no pause after the Gateway's order hides a mistake.
        await ApplyGatewayAsync(owner, "shop.test", "www.shop.test");
        await HasNamesAsync("tls", "shop.test www.shop.test", owner);
        await ApplyAsync("thief", "www.shop.test", "trireme.dev/share-hosts-with: '*'");
        await Eventually.HoldsAsync(
            () => NamesIn("thief").Length > 0 || Rig.Api.PeekAll<Event>(Space).Any(e => e.Reason == "HostTaken"),
            "the Ingress was judged"
        );
        Assert.Empty(NamesIn("thief"));

        await ApplyGatewayAsync(owner, "shop.test", "www.shop.test", "pay.shop.test");
        await HasNamesAsync("tls", "pay.shop.test shop.test www.shop.test", owner);
        Assert.Equal(3, Pebble.Orders);
    }

    [Fact]
    public async Task A_later_gateway_neither_holds_up_the_owner_nor_answers_its_challenges()
    {
        var secure = await StartAsync();
        var stranger = await ApplyGatewayAsync(null, "plain.test");
        await ReportsAsync("g", "CertificateFailing", "another namespace names the host plain.test");

        await ApplyAsync("secure", "plain.test");

        await ServesAsync(secure, "plain.test");
        var visitor = await Rig.VisitorAsync(stranger, GatewayFront);
        Assert.Equal("404", await visitor.AskAsync("plain.test/.well-known/acme-challenge/token"));
        Assert.Equal(1, Pebble.Orders);
    }

    [Fact]
    public async Task A_gateway_keeps_the_certificate_of_an_earlier_release_although_an_ingress_owns_the_host()
    {
        await StartAsync(dns: "exec");
        var holder = await Rig.NewNamespaceAsync();
        Rig.Api.Seed(
            AcmeFixtures.Account(Pebble.Account.Server, [(holder, ["plain.test"], DateTimeOffset.UtcNow.AddDays(-70))])
        );

        await ApplyGatewayAsync(holder, "plain.test");
        await HasNamesAsync("tls", "plain.test", holder);
        await ApplyAsync("secure", "plain.test");

        await ReportsAsync("secure", "CertificateFailing", "another namespace names the host plain.test");
        Assert.Equal(1, Pebble.Orders);
    }

    [Fact]
    public async Task An_ingress_that_owns_the_host_of_such_a_gateway_needs_its_consent_even_after_a_renewal()
    {
        await StartAsync(dns: "exec");
        var holder = await Rig.NewNamespaceAsync();
        Rig.Api.Seed(
            AcmeFixtures.Account(Pebble.Account.Server, [(holder, ["plain.test"], DateTimeOffset.UtcNow.AddDays(-70))])
        );
        await ApplyAsync("share", "plain.test", "trireme.dev/share-hosts-with: '*', trireme.dev/acme: 'false'");

        // With a second host, no pause after the Gateway's order hides a mistake.
        string[] hosts = ["plain.test", "www.plain.test"];
        await ApplyGatewayAsync(holder, hosts);
        await HasNamesAsync("tls", "plain.test www.plain.test", holder);
        await ApplyAsync("secure", "plain.test");
        await Eventually.HoldsAsync(
            () =>
                NamesIn("secure").Length > 0
                || Rig.Api.PeekAll<Event>(Space).Any(e => e.Reason == "CertificateFailing"),
            "the Ingress was judged"
        );
        Assert.Empty(NamesIn("secure"));

        await ApplyGatewayAsync(holder, hosts, $"annotations: {{trireme.dev/share-hosts-with: {Space}}}");
        await HasNamesAsync("secure", "plain.test");
    }

    [Fact]
    public async Task A_gateway_without_an_address_does_not_stop_the_renewal_of_a_secret_that_it_shares()
    {
        var secure = await StartAsync();
        await ApplyGatewayAsync(Space, "new.test");
        await Rig.VisitorAsync(Space, GatewayFront);
        await Pebble.MisdirectAsync("new.test");
        await ApplyAsync("shop", "shop.test", secret: "tls");

        SeedCertificate("tls", "shop.test", isOurs: true);

        await ServesAsync(secure, "shop.test");
    }

    private Task<string> ApplyGatewayAsync(string? space, params string[] hosts) => ApplyGatewayAsync(space, hosts, "");

    private async Task<string> ApplyGatewayAsync(string? space, string[] hosts, string metadata)
    {
        space ??= await Rig.NewNamespaceAsync();
        await Rig.InstallGatewayApiAsync();
        var listeners = hosts.Select(host =>
            $$"""{name: {{host}}, port: 443, protocol: HTTPS, hostname: {{host}}, tls: {certificateRefs: [{name: tls}]} }"""
        );
        var all = string.Join(", ", listeners.Prepend("{name: http, port: 80, protocol: HTTP}"));
        await Rig.ApplyAsync(
            "Gateway",
            space,
            "g",
            $"spec: {{gatewayClassName: trireme, listeners: [{all}]}}",
            metadata
        );
        return space;
    }
}
