using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Api.Validation;

namespace Trireme.Api.Tests.Validation;

/// <summary>Addresses in a status become rules, names and requests on every node.</summary>
public sealed class StatusValidationTests
{
    [Theory]
    [InlineData("LoadBalancer", """[{"ip":"192.0.2.1","ipMode":"VIP"}]""", null)]
    [InlineData("ClusterIP", """[{"ip":"192.0.2.1","ipMode":"VIP"}]""", "status.loadBalancer.ingress: Forbidden: may only be used when `spec.type` is 'LoadBalancer'")]
    [InlineData("LoadBalancer", """[{"ip":"192.0.2.1 }\nflush ruleset","ipMode":"VIP"}]""", "status.loadBalancer.ingress[0].ip: Invalid value: \"192.0.2.1 }\\nflush ruleset\": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)")]
    [InlineData("LoadBalancer", """[{"ip":"192.0.2.1","ipMode":"x"}]""", "status.loadBalancer.ingress[0].ipMode: Unsupported value: \"x\": supported values: \"Proxy\", \"VIP\"")]
    [InlineData("LoadBalancer", """[{"hostname":"192.0.2.1"}]""", "status.loadBalancer.ingress[0].hostname: Invalid value: \"192.0.2.1\": must be a DNS name, not an IP address")]
    public void A_load_balancer_has_addresses(string type, string ingress, string? error)
    {
        var service = BuiltInResources.Get("v1", "Service");
        var updated = ApiDocument.Parse(
            $$$"""{ "metadata": { "name": "x", "namespace": "n" }, "spec": { "type": "{{{type}}}" }, "status": { "loadBalancer": { "ingress": {{{ingress}}} } } }""");

        Assert.Equal(error, Error(updated, service));
        Assert.DoesNotContain(ObjectValidator.ValidateUpdate(updated, updated, service, "status"), e => e.Field.EndsWith(".ip", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("10.201.1.5", null)]
    [InlineData("10.201.1.5@127.0.0.1", "status.podIPs[0]: Invalid value: \"10.201.1.5@127.0.0.1\": must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)")]
    public void A_pod_has_addresses(string address, string? error)
    {
        foreach (var status in (ReadOnlySpan<string>)[$$"""{"podIP":"{{address}}"}""", $$"""{"podIPs":[{"ip":"{{address}}"}]}"""])
        {
            var updated = ApiDocument.Parse($$$"""{ "metadata": { "name": "x", "namespace": "n" }, "spec": {}, "status": {{{status}}} }""");

            Assert.Equal(error, Error(updated, BuiltInResources.Get("v1", "Pod")));
        }
    }

    /// <summary>The first objection to a status where there was none.</summary>
    private static string? Error(ApiDocument updated, ResourceDefinition resource)
    {
        var existing = updated.Clone();
        existing["status"] = null;
        return ObjectValidator.ValidateUpdate(updated, existing, resource, "status") is [var first, ..] ? first.ToString() : null;
    }
}
