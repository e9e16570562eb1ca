using System.Net.NetworkInformation;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.TestKit;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Tests;

/// <summary>Ingresses, and the life of replicas.</summary>
public sealed class IngressTests : IAsyncLifetime
{
    private const string Own = "kube-system";
    private const string Front = "trireme-ingress";

    private readonly Rig _rig = new();

    public async ValueTask InitializeAsync() => await _rig.ApplyAsync(
        "IngressClass", null, "trireme", "spec: {controller: trireme.dev/ingress-controller}", "annotations: {ingressclass.kubernetes.io/is-default-class: 'true'}");

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task Annotations_of_other_controllers_get_a_warning_and_those_of_other_tools_none()
    {
        string[] foreign =
        [
            "nginx.ingress.kubernetes.io/auth-type", "nginx.org/basic-auth-secret", "nginx.com/jwt-key", "haproxy.org/auth-type", "haproxy-ingress.github.io/auth-secret",
            "konghq.com/plugins", "ingress.pomerium.io/policy", "kubernetes.io/ingress.allow-http",
        ];
        const string Harmless = "kubernetes.io/ingress.class: trireme, cert-manager.io/issuer: x, meta.helm.sh/release-name: x";
        await _rig.ServiceAsync("default", "a");
        foreach (var (number, annotation) in foreign.Index())
        {
            await _rig.ApplyAsync("Ingress", "default", $"i{number}", $"spec: {{defaultBackend: {To("a")}}}", $"annotations: {{{Harmless}, {annotation}: x}}");
        }

        _rig.Start("one");

        // A warning names the first that it finds.
        await Eventually.HoldsAsync(
            () => foreign.All(annotation => _rig.Api.PeekAll<Event>("default").Any(e => e.Reason == "AnnotationIgnored" && e.Message!.Contains(annotation, StringComparison.Ordinal))),
            "each is named");
    }

    [Fact]
    public async Task Requests_go_by_host_and_path_and_a_host_belongs_to_one_namespace()
    {
        var (ns, other) = (await _rig.NewNamespaceAsync(), await _rig.NewNamespaceAsync());
        await Task.WhenAll(_rig.CertificateAsync(ns, "tls", "own"), _rig.CertificateAsync(other, "tls", "thief"));
        foreach (var (space, name) in new[] { (ns, "exact"), (ns, "prefix"), (ns, "rest"), (other, "thief") })
        {
            await _rig.ServiceAsync(space, name);
        }

        var own = $$"""
            spec:
              defaultBackend: {{To("rest")}}
              tls: [{hosts: [a.example.com], secretName: tls}]
              rules:
              - host: a.example.com
                http:
                  paths:
                  - {path: /a/, pathType: Prefix, backend: {service: {name: prefix, port: {name: web} } } }
                  - {path: /a, pathType: Exact, backend: {{To("exact")}} }
                  - {path: /gone, pathType: ImplementationSpecific, backend: {{To("gone")}} }
            """;
        await _rig.ApplyAsync("Ingress", ns, "i", own);
        await _rig.ApplyAsync("Ingress", other, "i", $$"""
            spec:
              tls: [{secretName: tls}]
              rules:
              - {host: a.example.com, http: {paths: [{path: /a/login, pathType: Prefix, backend: {{To("thief")}} }]} }
              - {host: '*.example.com', http: {paths: [{path: /, pathType: Prefix, backend: {{To("thief")}} }]} }
            """);
        _rig.Start();
        var (plain, secure) = (await _rig.VisitorAsync(Own, Front), await _rig.VisitorAsync(Own, Front, "https-443"));

        string[] targets = ["a.example.com/a", "a.example.com/a/", "a.example.com/a/login", "a.example.com/aa", "a.example.com/gone", "b.example.com/", "c.b.example.com/", "example.com/"];
        Assert.Equal(["exact", "prefix", "prefix", "rest", "503", "thief", "rest", "rest"], await Task.WhenAll(targets.Select(target => plain.WhoAsync(target))));
        Assert.Equal(["own", "thief", "refused"], await Task.WhenAll(new[] { "a.example.com", "b.example.com", "c.b.example.com" }.Select(name => secure.HandshakeAsync(name))));
        Assert.Equal("exact", await secure.WhoAsync("a.example.com/a"));
        await Eventually.HoldsAsync(() => _rig.Api.PeekAll<Event>(other).Any(e => e.Reason == "HostTaken") && _rig.Api.PeekAll<Event>(ns).Any(e => e.Reason == "BackendNotFound"), "events say why");

        await _rig.ApplyAsync("Ingress", ns, "i", own, $"annotations: {{trireme.dev/share-hosts-with: 'x, {other}'}}");
        await Rig.BecomesAsync("thief", () => plain.WhoAsync("a.example.com/a/login"));
    }

    [Fact]
    public async Task Nothing_is_watched_held_or_written_but_while_there_is_an_ingress_of_ours()
    {
        await _rig.ApplyAsync("Ingress", "default", "theirs", $"spec: {{ingressClassName: nginx, defaultBackend: {To("a")}}}");
        _rig.Api.ClearRequests();
        var replica = _rig.Start();
        await Eventually.HoldsAsync(() => _rig.Api.Requests.Count(r => r.Verb == "watch") >= 11, "it has seen all");
        Assert.Equal("closed", await replica.AskAsync("/readyz"));
        Assert.DoesNotContain(_rig.Api.Requests, r => r.IsWrite || r.Resource is "secrets" or "nodes" or "endpointslices.discovery.k8s.io" or "leases.coordination.k8s.io");

        await ServeAsync();
        await _rig.GiveAddressAsync(Own, Front, "192.0.2.9");
        await Eventually.HoldsAsync(() => AddressOf("i") == "192.0.2.9", "the Ingress has the address");
        await Rig.BecomesAsync("200", () => replica.AskAsync("/readyz"));
        Assert.Null(AddressOf("theirs"));

        await _rig.ApplyAsync("Ingress", "default", "i", $"spec: {{ingressClassName: nginx, defaultBackend: {To("a")}}}");
        await Eventually.HoldsAsync(() => AddressOf("i") is null, "it has our address no more");
        await Eventually.HoldsAsync(() => _rig.Api.Peek<Service>(Own, Front) is null, "the Service goes");
        await Rig.BecomesAsync("closed", () => replica.AskAsync("/readyz"));

        string? AddressOf(string name) => _rig.Api.Peek<IngressObject>("default", name)!.Status?.LoadBalancer?.Ingress?.SingleOrDefault()?.Ip;
    }

    [Fact]
    public async Task Gateway_API_may_come_and_go_and_come_again()
    {
        _rig.Start();
        for (var i = 0; i < 2; i++)
        {
            await _rig.InstallGatewayApiAsync();
            await _rig.ApplyAsync("Gateway", "default", "g", "spec: {gatewayClassName: trireme, listeners: [{name: http, port: 80, protocol: HTTP}]}");
            await Eventually.HoldsAsync(() => _rig.Api.Peek<Service>("default", "trireme-gateway-g") is not null, "the Gateway has its Service");
            foreach (var plural in new[] { "gateways", "gatewayclasses" })
            {
                await _rig.DeleteAsync("CustomResourceDefinition", null, plural + ".gateway.networking.k8s.io");
                await Eventually.HoldsAsync(async () => await _rig.GetAsync("CustomResourceDefinition", null, plural + ".gateway.networking.k8s.io") is null, "the definition is gone");
            }

            await Eventually.HoldsAsync(() => _rig.Api.Peek<Service>("default", "trireme-gateway-g") is null, "the Service goes");
        }
    }

    [Fact]
    public async Task It_serves_without_the_API_and_counts_and_logs_what_it_serves()
    {
        using var folder = new TempDirectory();
        await using var log = File.Open(folder["log"], new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, Share = FileShare.ReadWrite, BufferSize = 0 });
        var replica = _rig.Start(change: o => o with { AccessLog = log });
        await ServeAsync();
        var visitor = await _rig.VisitorAsync(Own, Front);
        await Rig.BecomesAsync("200", () => replica.AskAsync("/readyz"));

        _rig.Api.Unreachable = true;
        Assert.Equal(("a /x?token=secret", "200"), (await visitor.AskAsync("/x?token=secret"), await replica.AskAsync("/readyz")));
        const string Counted = """trireme_ingress_requests_total{route="Ingress/default/i",code="2xx"} 1""";
        await Eventually.HoldsAsync(async () => (await replica.AskAsync("/metrics")).Contains(Counted, StringComparison.Ordinal), "it is counted");
        _rig.Api.Unreachable = false;
        await replica.DisposeAsync();
        Assert.Matches(
            @"^\S+Z access client=127.0.0.1 method=GET scheme=http host=example.com path=/x protocol=HTTP/1.1 status=200 ms=\S+ route=Ingress/default/i backend=10.201.0.1:\d+ tries=1\n$",
            await File.ReadAllTextAsync(folder["log"], Rig.Token));
    }

    [Fact]
    public async Task A_replica_that_stops_says_so_first_ends_its_requests_and_comes_back_on_its_ports()
    {
        using var folder = new TempDirectory();
        var port = OwnPort.Next();
        await File.WriteAllTextAsync(folder["ports"], $"kube-system/trireme-ingress/http-80 {port}\nrubbish\n", Rig.Token);
        var (time, echo) = (new HeldDelay(), await ServeAsync());
        var replica = _rig.Start("one", o => o with { StateFolder = folder.Path, ShutdownDelay = HeldDelay.Duration, ShutdownGrace = Eventually.Limit }, time);
        var visitor = await _rig.VisitorAsync(Own, Front);
        var held = visitor.AskAsync("/?hold");
        await Eventually.HoldsAsync(() => !echo.Seen.IsEmpty, "the request is there");

        replica.Stop();
        await Rig.BecomesAsync("503", () => replica.AskAsync("/readyz"));
        await Eventually.HoldsAsync(() => ConditionsOn("one") is { Ready: false, Serving: true, Terminating: true }, "its slice says that it leaves");
        using var late = await visitor.SendAsync("/");
        Assert.Equal((true, true), (late.IsSuccessStatusCode, late.Headers.ConnectionClose));
        time.End();
        await Eventually.HoldsAsync(() => !IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Any(l => l.Port == visitor.Port), "its port is closed");
        echo.Release.SetResult();
        Assert.Equal("a /?hold", await held);
        await replica.Ended;

        _rig.Start(change: o => o with { StateFolder = folder.Path });
        await Eventually.HoldsAsync(() => ConditionsOn("one") is { Ready: true }, "it is back");
        Assert.Equal((port, "a /"), (visitor.Port, await visitor.AskAsync("/")));
    }

    [Fact]
    public async Task The_slice_of_a_dead_replica_is_taken_out_of_service_by_another()
    {
        // The replicas of all tests share one address and prefer the same ports. On one of those, the next test's replica would answer for the dead one.
        using TempDirectory first = new(), second = new();
        var port = OwnPort.Next();
        await Task.WhenAll(new[] { first, second }.Select(folder => File.WriteAllTextAsync(folder["ports"], $"kube-system/trireme-ingress/http-80 {port}\n", Rig.Token)));

        // The Ingress comes first, because a replica with nothing to serve forgets its ports.
        await ServeAsync();
        var dying = _rig.Start(change: o => o with { StateFolder = first.Path });
        Assert.Equal(port, (await _rig.VisitorAsync(Own, Front)).Port);

        // It wants the same port, and finds it taken.
        await using var other = _rig.Start("two", o => o with { StateFolder = second.Path });
        var survivor = await _rig.VisitorAsync(Own, Front, node: "two");

        await dying.DisposeAsync();
        await Eventually.HoldsAsync(() => ConditionsOn("one") is { Ready: false, Serving: false }, "it gets no connections");
        Assert.Equal((true, "a"), (ConditionsOn("two")!.Ready, await survivor.WhoAsync("/")));
    }

    private static string To(string service) => $"{{service: {{name: {service}, port: {{number: 80}}}}}}";

    private EndpointConditions? ConditionsOn(string node) => _rig.Api.Peek<EndpointSlice>(Own, $"{Front}.{node}")!.Endpoints![0].Conditions;

    private async Task<Echo> ServeAsync()
    {
        var echo = await _rig.ServiceAsync("default", "a");
        await _rig.ApplyAsync("Ingress", "default", "i", $"spec: {{defaultBackend: {To("a")}}}");
        return echo;
    }

    /// <summary>The real time, in which the test says when one delay is over.</summary>
    private sealed class HeldDelay : TimeProvider
    {
        public static readonly TimeSpan Duration = TimeSpan.FromSeconds(61.5);

        private ITimer? _timer;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            return dueTime == Duration ? _timer = timer : timer;
        }

        public void End() => _timer!.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
    }
}
