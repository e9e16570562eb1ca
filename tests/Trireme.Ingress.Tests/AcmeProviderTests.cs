using Trireme.Api.Models.Core.V1;

namespace Trireme.Ingress.Tests;

public sealed class AcmeProviderTests : AcmeScenario
{
    [Theory]
    [InlineData("cloudflare")]
    [InlineData("exec")]
    public async Task A_wrong_provider_does_not_stop_a_renewal_that_works_by_http(string provider)
    {
        await PrepareAsync();
        var secure = await ServeAsync(Pebble.Account with { DnsProvider = provider });
        Pebble.RevokeDnsAccess();
        SeedCertificate("old", "old.test", isOurs: true);

        await ApplyAsync("old", "old.test");

        await ServesAsync(secure, "old.test");
        await ReportsAsync("old", "DnsProviderFailing", provider == "exec" ? "error presenting token" : provider);
    }

    [Fact]
    public async Task Beside_a_wildcard_a_wrong_provider_does_not_stop_the_names_that_work_by_http()
    {
        await StartAsync(dns: "typo");

        await ApplyHostsAsync("apps", "*.apps.test", "apps.test", "one.apps.test");

        await HasNamesAsync("apps", "apps.test one.apps.test");
        await ReportsAsync("apps", "CertificateFailing", "unrecognized DNS provider");
    }

    [Fact]
    public async Task A_wildcard_with_its_apex_and_a_domain_outside_the_zones_get_their_certificates()
    {
        await StartAsync(dns: "exec");

        await ApplyHostsAsync("apps", "*.apps.test", "apps.test");
        await ApplyHostsAsync("customer", "customer.test");

        await HasNamesAsync("apps", "*.apps.test apps.test");
        await HasNamesAsync("customer", "customer.test");
    }

    [Fact]
    public async Task A_wildcard_is_ordered_without_the_names_under_it_however_many_they_are()
    {
        await StartAsync(dns: "exec");
        var names = string.Join(", ", Enumerable.Range(0, 120).Select(i => $"n{i}.apps.test"));

        await Rig.ApplyAsync(
            "Ingress",
            Space,
            "apps",
            $$"""
            spec:
              ingressClassName: trireme
              tls: [{secretName: apps, hosts: ['*.apps.test', {{names}}]}]
              rules: [{host: '*.apps.test'}]
            """
        );

        await HasNamesAsync("apps", "*.apps.test");
        Assert.DoesNotContain(Rig.Api.PeekAll<Event>(Space), e => e.Reason == "CertificateNotOrdered");
    }
}
