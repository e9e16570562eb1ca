using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Hosts that Gateways name. The other namespace is always the first in the alphabet.</summary>
public sealed class GatewayClaimTests : IAsyncLifetime
{
    private const string Other = "n1";
    private const string Owner = "n2";

    private readonly Rig _rig = new();

    public async ValueTask InitializeAsync()
    {
        await _rig.InstallGatewayApiAsync();
        await _rig.ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}");
        await _rig.ApplyAsync("GatewayClass", null, "trireme", "spec: {controllerName: trireme.dev/gateway}");
        await _rig.ServiceAsync(await _rig.NewNamespaceAsync(), "a");
        await _rig.NewNamespaceAsync();
    }

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task Only_the_gateway_that_had_a_host_first_can_share_it()
    {
        await IngressAsync("other.test");
        await GatewayAsync(Owner, ["shop.test", "forged.test\\nother.test", "forged.test\\n"]);
        _rig.Start();
        var visitor = await _rig.VisitorAsync("kube-system", "trireme-ingress");
        await RecordedAsync(Owner, "shop.test\n");

        await IngressAsync("shop.test", "annotations: {trireme.dev/share-hosts-with: '*'}");
        await Eventually.HoldsAsync(
            () => _rig.Api.PeekAll<Event>(Other).Any(e => e.Reason == "HostTaken"),
            "it is told"
        );
        Assert.Equal("404", await visitor.WhoAsync("shop.test/"));

        await GatewayAsync(Owner, ["shop.test"], $"annotations: {{trireme.dev/share-hosts-with: {Other}}}");
        await Rig.BecomesAsync("a", () => visitor.WhoAsync("shop.test/"));
        await RecordedAsync(Other, "");

        await _rig.DeleteAsync("Gateway", Owner, "g");
        await RecordedAsync(Other, "shop.test\n");
        await RecordedAsync(Owner, "");
    }

    [Fact]
    public async Task An_upgrade_takes_nothing_from_ingresses_or_from_gateways_under_an_older_wildcard()
    {
        var younger = await _rig.NewNamespaceAsync();
        await GatewayAsync(Owner, ["*.apps.test", "kept.test", "hostless.test"]);
        await GatewayAsync(younger, ["one.apps.test"]);
        await IngressAsync("kept.test", space: younger);
        await _rig.ServiceAsync(younger, "a");
        await IngressAsync("");
        await _rig.ApplyAsync(
            "ConfigMap",
            "kube-system",
            $"trireme-ingress-hosts.{younger}",
            "data: {hosts: \"kept.test\\n\"}",
            $"labels: {{trireme.dev/hosts-of: {younger}}}"
        );

        _rig.Start();

        await RecordedAsync(younger, "kept.test\none.apps.test\n");
        await RecordedAsync(Owner, "*.apps.test\nhostless.test\n");
        var visitor = await _rig.VisitorAsync("kube-system", "trireme-ingress");
        await Rig.BecomesAsync("a", () => visitor.WhoAsync("kept.test/"));
        await Rig.BecomesAsync("a", () => visitor.WhoAsync("hostless.test/"));
    }

    private Task<string> IngressAsync(string host, string metadata = "", string space = Other) =>
        _rig.ApplyAsync(
            "Ingress",
            space,
            "i",
            $$"""
            spec:
              ingressClassName: trireme
              rules:
              - host: '{{host}}'
                http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: a, port: {number: 80} } } }]}
            """,
            metadata
        );

    private Task<string> GatewayAsync(string space, string[] hosts, string metadata = "")
    {
        var listeners = hosts.Select((host, i) => $"{{name: l{i}, port: 80, protocol: HTTP, hostname: \"{host}\"}}");
        var spec = $"spec: {{gatewayClassName: trireme, listeners: [{string.Join(", ", listeners)}]}}";
        return _rig.ApplyAsync("Gateway", space, "g", spec, metadata);
    }

    private Task RecordedAsync(string space, string hosts) =>
        Rig.BecomesAsync(hosts, () =>
            Task.FromResult(
                _rig.Api.Peek<ConfigMap>("kube-system", $"trireme-ingress-hosts.{space}")?.Data!["hosts"] ?? ""
            )
        );
}
