using Trireme.Api.Corefiles;
using Trireme.Dns.Wire;
using Trireme.TestKit;

namespace Trireme.Dns.Tests.Plugins;

public sealed class SettingsTests
{
    private const string Stub = "corp.test:53 {\n errors\n cache 30\n forward . 192.0.2.2\n}";
    private const string Domain = "default.svc.cluster.local";

    private readonly FakeUpstream _machine = new();
    private readonly FakeUpstream _stub = new("192.0.2.2");
    private readonly DnsFixture _dns;

    public SettingsTests()
    {
        _dns = new DnsFixture(_machine).Add(DnsFixture.Service("web"));
        _dns.Settings.Connect = _ => _stub;
    }

    [Theory]
    [InlineData("a.server", Stub, "db.CORP.test", true)]
    [InlineData("a.server", Stub, "notcorp.test", false)]
    [InlineData("a.server", "\uFEFFa.test,\r\nb.test { # two\r\nforward . dns://192.0.2.2:53 }", "b.test", true)]
    [InlineData("a.server", "172.16.0.0/12 { forward . 192.0.2.2 }", "1.0.31.172.in-addr.arpa", true)]
    [InlineData("a.server", "172.16.0.0/12 { forward . 192.0.2.2 }", "1.0.32.172.in-addr.arpa", false)]
    [InlineData("a.server", "east.cluster.local { forward . 192.0.2.2 }", "a.east.cluster.local", true)]
    [InlineData("a.server", Stub + "\nwww.corp.test { forward . /etc/resolv.conf }", "www.corp.test", false)]
    [InlineData("a.override", "forward . 192.0.2.2", "example.com", true)]
    [InlineData("a.override", "forward test 192.0.2.2 { except b.test }", "a.b.test", false)]
    [InlineData("Corefile", ".:53 {\nkubernetes cluster.local\nforward . 192.0.2.2\n}", "example.com", true)]
    public async Task A_name_goes_to_the_servers_of_its_zone_alone(string key, string text, string name, bool isStub)
    {
        Apply(key, text);

        Assert.Single((await _dns.AskAsync(name)).Answers);
        Assert.Single((await _dns.AskAsync(name)).Answers);
        Assert.Single((await _dns.AskAsync($"web.{Domain}")).Answers);
        Assert.Equal(isStub ? (1, 0) : (0, 1), (_stub.Asked, _machine.Asked));
    }

    [Fact]
    public async Task A_stub_domain_that_is_down_gets_neither_the_general_upstream_nor_its_cached_answer()
    {
        await _dns.AskAsync("db.corp.test");
        Apply("a.server", Stub);
        _stub.Answer = null;

        Assert.Equal(Rcode.ServerFailure, (await _dns.AskAsync("db.corp.test")).Rcode);
        Assert.Equal(1, _machine.Asked);
    }

    [Fact]
    public async Task A_stub_server_that_forwards_back_is_disabled()
    {
        using var stop = new CancellationTokenSource();
        _stub.OnQuery = query => _dns.Handler.HandleAsync(query, false, new byte[4096], stop.Token).AsTask();
        var probing = Apply("a.server", Stub)(stop.Token);
        await Eventually.HoldsAsync(() => _stub.Asked > 0, "the probe is sent");
        await stop.CancelAsync();
        await probing;

        Assert.Equal(Rcode.ServerFailure, (await _dns.AskAsync("db.corp.test")).Rcode);
        Assert.Equal(1, _stub.Asked);
    }

    [Theory]
    [InlineData("", 0)]
    [InlineData("fallthrough", 1)]
    public async Task Fixed_hosts_answer_both_ways_and_never_hide_services(string option, int others)
    {
        Apply("a.override", $"hosts {{\n192.0.2.9 NAS.test\n{option}\n}}");

        Assert.Equal(["nas.test. 30 A 192.0.2.9"], (await _dns.AskAsync("nas.test")).Answers);
        Assert.True(await _dns.AskAsync("nas.test", DnsType.AAAA) is { Rcode: Rcode.NoError, Answers: [] });
        Assert.Equal(
            ["9.2.0.192.in-addr.arpa. 30 PTR nas.test."],
            (await _dns.AskAsync("9.2.0.192.in-addr.arpa", DnsType.PTR)).Answers
        );
        Assert.Single((await _dns.AskAsync($"web.{Domain}")).Answers);
        Assert.Equal(others, (await _dns.AskAsync("other.test")).Answers.Length);
    }

    [Theory]
    [InlineData("rewrite name web.test web." + Domain)]
    [InlineData("rewrite name suffix .test ." + Domain + " answer auto")]
    [InlineData("rewrite name substring test " + Domain)]
    [InlineData(
        "rewrite stop {\nname regex (.*)\\.test\\.$ {1}." + Domain + "\nanswer name (.*)\\.default {1}.test\n}"
    )]
    [InlineData("rewrite continue name prefix web app\nrewrite name exact app.test web." + Domain)]
    [InlineData("rewrite name prefix we x\nrewrite name substring tes x\nrewrite name web.test web." + Domain)]
    public async Task A_rewritten_name_is_answered_as_it_was_asked(string text)
    {
        Apply("a.override", text);

        Assert.Equal(["web.test. 5 A 10.96.0.20"], (await _dns.AskAsync("web.test")).Answers);
    }

    [Fact]
    public async Task External_names_obey_the_settings_and_a_circle_ends()
    {
        var service = DnsFixture.Service("db", null);
        (service.Spec!.Type, service.Spec.ExternalName) = ("ExternalName", "db.corp.test");
        _dns.Add(service);
        Apply("a.server", Stub);
        Assert.Equal(2, (await _dns.AskAsync($"db.{Domain}")).Answers.Length);
        Assert.Equal(0, _machine.Asked);

        Apply("a.override", $"rewrite name db.corp.test db.{Domain}");
        Assert.InRange((await _dns.AskAsync($"db.{Domain}")).Answers.Length, 1, 8);
    }

    [Theory]
    [InlineData("hosts {\n192.0.2.9 a", "1: the block has no closing")]
    [InlineData("\n}", "2: unexpected }")]
    [InlineData("log \"open", "1: unexpected \"")]
    [InlineData("hosts {\n192.0.2 a\n}", "2: expected an IP address")]
    [InlineData("forward .", "1: expected forward")]
    [InlineData("forward a..b 192.0.2.2", "1: 'a..b' is not a domain")]
    [InlineData("forward . 10.1:53", "1: cannot forward")]
    [InlineData("forward . tls://192.0.2.2", "1: cannot forward")]
    [InlineData("acl { block }", "1: acl is not supported")]
    [InlineData("rewrite name a", "1: expected rewrite")]
    [InlineData("rewrite name regex ( b", "1: the regular expression")]
    [InlineData("rewrite name regex (a) {2}", "1: '{2}.' names a group")]
    public void An_error_names_its_key_and_line(string text, string error) =>
        Assert.StartsWith(
            $"a.override:{error}",
            Assert.Throws<FormatException>(() => Parse("a.override", text)).Message,
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData("a.override", "errors\nlog", "a.override:2: 'log' is not supported")]
    [InlineData("a.override", "template IN A {\nanswer \"{{ .Name }} A 192.0.2.9\"\n}", "a.override:1: 'template'")]
    [InlineData("a.override", "rewrite type ANY HINFO", "a.override:1: rewrite type")]
    [InlineData("a.server", "a.test:5353 { forward . 192.0.2.2 }", "a.server:1: 'a.test:5353' is ignored")]
    [InlineData("a.conf", Stub, "a.conf: ignored")]
    public void What_is_ignored_gets_a_warning(string key, string text, string warning) =>
        Assert.StartsWith(warning, Assert.Single(Parse(key, text).Warnings), StringComparison.Ordinal);

    private static DnsSettings Parse(string key, string text) =>
        DnsSettings.Parse(new Dictionary<string, string> { [key] = text });

    private Func<CancellationToken, Task> Apply(string key, string text) =>
        _dns.Settings.Apply(Parse(key, text).Blocks);
}
