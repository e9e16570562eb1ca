using Trireme.Api.Models.Discovery.V1;
using Trireme.Proxy.Services;
using static Trireme.Proxy.Tests.Services.ServiceMapTests;

namespace Trireme.Proxy.Tests.Services;

public sealed class TopologyTests
{
    /// <summary>An endpoint is its zone's hint and its node's, each of which may be missing; with ! it is not ready. The node is n1 in zone a.</summary>
    [Theory]
    [InlineData("a/ a/ b/", "1 2")]
    [InlineData("a/n1 a/n2 b/n3", "1")]
    [InlineData("a/n2 a/n3 b/n4", "1 2")]
    [InlineData("a/n1 a/ b/n3", "1 2")]
    [InlineData("b/ c/", "1 2")]
    [InlineData("a/ / b/", "1 2 3")]
    [InlineData("a/ !/ b/", "1")]
    [InlineData("!a/n1 b/n2 c/n3", "2 3")]
    public void Hints_count_when_all_that_are_ready_have_them_and_one_is_for_here(string endpoints, string chosen)
    {
        var slices = endpoints.Split(' ').Select((text, i) => Slice(Hinted(i + 1, text)));

        var rule = Assert.Single(ServiceMap.Build([Web()], slices, "n1", Machines, "a").Rules);

        Assert.Equal(chosen, string.Join(' ', rule.Backends.Select(b => b.Address.GetAddressBytes()[3])));
    }

    [Fact]
    public void A_local_policy_does_not_ask_for_hints()
    {
        var service = Web();
        service.Spec!.ExternalTrafficPolicy = "Local";

        var rule = Assert.Single(ServiceMap.Build([service], [Slice(Hinted(1, "b/", "n1"), Hinted(2, "a/"))], "n1", Machines, "a").Rules);

        Assert.Equal(("10.201.1.2:8080", "10.201.1.1:8080"), (Assert.Single(rule.Backends).ToString(), Assert.Single(rule.ExternalBackends).ToString()));
    }

    internal static Endpoint Hinted(int number, string text, string on = "other")
    {
        var endpoint = Pod($"10.201.1.{number}", ready: text[0] != '!', node: on);
        var hints = text.TrimStart('!').Split('/');
        endpoint.Hints = new EndpointHints { ForZones = hints[0] == "" ? null : [new() { Name = hints[0] }], ForNodes = hints[1] == "" ? null : [new() { Name = hints[1] }] };
        return endpoint;
    }
}
