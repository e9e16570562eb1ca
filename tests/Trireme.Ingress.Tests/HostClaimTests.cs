using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Which namespace a host belongs to. The thief's Ingress is always the older one, and its namespace the first in the alphabet.</summary>
public sealed class HostClaimTests : IAsyncLifetime
{
    private const string Thief = "n1";
    private const string Owner = "n2";

    private readonly Rig _rig = new();
    private Replica _replica = null!;
    private Visitor _visitor = null!;
    private int _marks;

    public async ValueTask InitializeAsync()
    {
        await _rig.ApplyAsync("IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}");
        await _rig.ServiceAsync(await _rig.NewNamespaceAsync(), Thief);
        await _rig.ServiceAsync(await _rig.NewNamespaceAsync(), Owner);
        await ClaimAsync(Thief, "i", ["thief.test"]);
        _replica = _rig.Start();
        _visitor = await _rig.VisitorAsync("kube-system", "trireme-ingress");
    }

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_host_stays_with_the_namespace_that_had_it_first_until_that_lets_it_go()
    {
        await ClaimAsync(Owner, "i", ["shop.test"]);
        await RecordedAsync(Owner, "shop.test\n");
        await TryAsync("shop.test");
        Assert.Equal(Owner, await _visitor.WhoAsync("shop.test/"));
        await Eventually.HoldsAsync(() => _rig.Api.PeekAll<Event>(Thief).Any(e => e.Reason == "HostTaken"), "the thief is told");

        // From one Ingress of the owner to another, and before a replica that knows nothing of all this.
        await ClaimAsync(Owner, "next", ["shop.test"]);
        await _rig.DeleteAsync("Ingress", Owner, "i");
        await _replica.DisposeAsync();
        _rig.Start("two");
        _visitor = await _rig.VisitorAsync("kube-system", "trireme-ingress", node: "two");
        Assert.Equal(Owner, await _visitor.WhoAsync("shop.test/"));

        await _rig.DeleteAsync("Ingress", Owner, "next");
        await Rig.BecomesAsync(Thief, () => _visitor.WhoAsync("shop.test/"));
        await RecordedAsync(Owner, "");
    }

    [Fact]
    public async Task An_ingress_that_changes_its_class_brings_no_claim_with_it()
    {
        await ClaimAsync(Thief, "lurking", ["shop.test"], "another");
        await ClaimAsync(Owner, "i", ["shop.test"]);
        await RecordedAsync(Owner, "shop.test\n");
        await ClaimAsync(Thief, "lurking", ["shop.test"]);
        await TryAsync();
        Assert.Equal(Owner, await _visitor.WhoAsync("shop.test/"));
    }

    [Fact]
    public async Task A_wildcard_has_the_names_under_it_that_nobody_had_and_a_guest_gets_none_for_good()
    {
        await ClaimAsync(Owner, "i", ["*.shop.test", "www.blog.test"]);
        await RecordedAsync(Owner, "*.shop.test\nwww.blog.test\n");
        await TryAsync("*.shop.test", "pay.shop.test", "*.blog.test");
        Assert.Equal([Owner, Owner, Owner, Thief], await WhoAsync("a.shop.test", "pay.shop.test", "www.blog.test", "a.blog.test"));

        await ClaimAsync(Owner, "i", ["*.shop.test", "www.blog.test"], metadata: $"annotations: {{trireme.dev/share-hosts-with: {Thief}}}");
        await Rig.BecomesAsync(Thief, () => _visitor.WhoAsync("pay.shop.test/"));
        await TryAsync("pay.shop.test", "*.blog.test");
        await RecordedAsync(Thief, "*.blog.test\nmark-2.test\n");
        await ClaimAsync(Owner, "i", ["*.shop.test", "www.blog.test"]);
        await Rig.BecomesAsync(Owner, () => _visitor.WhoAsync("pay.shop.test/"));
        Assert.Equal(Owner, await _visitor.WhoAsync("www.blog.test/"));
    }

    [Fact]
    public async Task A_younger_wildcard_does_not_take_a_name_whose_record_is_late()
    {
        var (older, younger) = (Thief, Owner);
        await RecordedAsync(older, "thief.test\n");
        _rig.Api.Intercept = call => call.IsWrite && call.Key.Name == "trireme-ingress-hosts." + older ? new ApiUnavailableException("Not yet") : null;
        await ClaimAsync(older, "i", ["pay.shop.test"]);
        await ClaimAsync(younger, "i", ["*.shop.test", "mark.test"]);
        await RecordedAsync(younger, "mark.test\n");

        _rig.Api.Intercept = null;
        await RecordedAsync(younger, "*.shop.test\nmark.test\n");
        Assert.Equal([older, younger], await WhoAsync("pay.shop.test", "www.shop.test"));
    }

    [Fact]
    public async Task What_a_certificate_decrypts_goes_to_no_stranger_although_no_rule_names_its_host()
    {
        await _rig.ApplyAsync("Ingress", Owner, "i", $$"""
            spec:
              ingressClassName: trireme
              tls: [{hosts: [a.shop.test, '*.blog.test', a.own.test], secretName: tls}]
              rules: [{{RuleOf("", Owner, "/in")}}, {{RuleOf("*.own.test", Owner, "/")}}]
            """);
        await RecordedAsync(Owner, "*.blog.test\n*.own.test\na.own.test\na.shop.test\n");
        await TryAsync("*.shop.test", "");
        Assert.Equal(["404", "404", Owner, Thief], await WhoAsync("a.shop.test", "a.blog.test", "a.own.test", "else.test"));
        Assert.Equal((Owner, Owner), (await _visitor.WhoAsync("a.shop.test/in"), await _visitor.WhoAsync("a.blog.test/in")));
    }

    private static string RuleOf(string host, string service, string path) =>
        $$"""{host: '{{host}}', http: {paths: [{path: {{path}}, pathType: Prefix, backend: {service: {name: {{service}}, port: {number: 80} } } }]} }""";

    private Task ClaimAsync(string @namespace, string name, string[] hosts, string @class = "trireme", string metadata = "") =>
        _rig.ApplyAsync("Ingress", @namespace, name, $"spec: {{ingressClassName: {@class}, rules: [{string.Join(", ", hosts.Select(host => RuleOf(host, @namespace, "/")))}]}}", metadata);

    // A new host beside the others shows when the replica has seen the attempt.
    private async Task TryAsync(params string[] hosts)
    {
        var mark = $"mark-{++_marks}.test";
        await ClaimAsync(Thief, "i", [mark, .. hosts]);
        await Eventually.HoldsAsync(() => RecordOf(Thief).Contains(mark, StringComparison.Ordinal), "the attempt was seen");
    }

    private Task<string[]> WhoAsync(params string[] hosts) => Task.WhenAll(hosts.Select(host => _visitor.WhoAsync(host + "/")));

    private Task RecordedAsync(string @namespace, string hosts) => Rig.BecomesAsync(hosts, () => Task.FromResult(RecordOf(@namespace)));

    private string RecordOf(string @namespace) => _rig.Api.Peek<ConfigMap>("kube-system", "trireme-ingress-hosts." + @namespace)?.Data!["hosts"] ?? "";
}
