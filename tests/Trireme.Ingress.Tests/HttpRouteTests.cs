using System.Net;
using System.Net.WebSockets;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>What becomes of requests.</summary>
public class HttpRouteTests(ServingRig rig) : IClassFixture<ServingRig>
{
    [Fact]
    public async Task The_most_exact_match_wins_whatever_the_order_of_the_rules()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        var visitor = await rig.RouteAsync(ns, string.Join('\n', new[]
        {
            "{}", "{path: {value: /v}}", "{path: {value: /v/}, queryParams: [{name: q, value: 'a b'}]}", "{path: {value: /v}, headers: [{name: h, value: '1'}, {name: H, value: '2'}]}",
            "{path: {value: /v}, method: POST}", "{path: {value: /v/long}}", "{path: {type: RegularExpression, value: '/v/long/[0-9]+'}}", "{path: {type: Exact, value: /v/long/1}}",
            "{path: {value: /v}}",
        }.Select((match, i) => $"- {{matches: [{match}], backendRefs: [{{name: a, port: 80}}], "
            + $"filters: [{{type: URLRewrite, urlRewrite: {{path: {{type: ReplaceFullPath, replaceFullPath: /{i}}}}}}}]}}")));

        Assert.Equal("a /0", await visitor.AskAsync("/vv"));
        Assert.Equal("a /0", await visitor.AskAsync("/V"));
        Assert.Equal("a /1", await visitor.AskAsync("/v/"));
        Assert.Equal("a /1?Q=a+b", await visitor.AskAsync("/v?Q=a+b"));
        Assert.Equal("a /2?q=a%20b&q=c", await visitor.AskAsync("/v?q=a%20b&q=c"));
        Assert.Equal("a /3?q=a+b", await visitor.AskAsync("/v?q=a+b", "H: 1"));
        Assert.Equal("a /4", await visitor.AskAsync("POST /v", "H: 1"));
        Assert.Equal("a /5", await visitor.AskAsync("POST /v/long/1x"));
        Assert.Equal("a /6", await visitor.AskAsync("/v/long/12"));
        Assert.Equal("a /7", await visitor.AskAsync("/v/long/1"));
    }

    [Fact]
    public async Task Filters_change_requests_and_answers()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        var visitor = await rig.RouteAsync(ns, """
            - matches: [{path: {value: /strip/}}]
              filters:
              - {type: URLRewrite, urlRewrite: {hostname: inner.example, path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}
              - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: s, value: new}], add: [{name: a, value: more}], remove: [R]}}
              - {type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: Saw-S, value: back}], remove: [saw-protocol]}}
              - {type: CORS, cors: {allowOrigins: ['https://*.good.example'], allowMethods: ['*'], allowCredentials: true}}
              backendRefs: [{name: a, port: 80, filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: b, value: own}]}}]}]
            - matches: [{path: {value: /old}}]
              filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 308, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}]
            - matches: [{path: {value: /away}}]
              filters: [{type: RequestRedirect, requestRedirect: {hostname: other.example, port: 8080}}]
            """);

        using var answer = await visitor.SendAsync("/strip/x?y", null, false, "S: old", "A: first", "R: gone");
        Assert.Equal("a /x?y", await answer.Content.ReadAsStringAsync(Rig.Token));
        Assert.Equal(["inner.example", "new|back", "first,more", null, "own", null], new[] { "Host", "S", "A", "R", "B", "Protocol" }.Select(h => answer.Header("Saw-" + h)));
        Assert.Equal("a /", await visitor.AskAsync("/strip"));

        using var moved = await visitor.SendAsync("example.com:1234/old/x?y");
        using var away = await visitor.SendAsync("/away");
        Assert.Equal((308, "https://example.com/new/x?y", 302, "http://other.example:8080/away"), ((int)moved.StatusCode, moved.Header("Location"), (int)away.StatusCode, away.Header("Location")));

        using var friend = await visitor.SendAsync("OPTIONS /strip", null, false, "Origin: https://a.good.example", "Access-Control-Request-Method: PUT");
        using var foe = await visitor.SendAsync("/strip", null, false, "Origin: https://a.good.example.evil");
        Assert.Equal(["https://a.good.example", "PUT", "true"], new[] { "Origin", "Methods", "Credentials" }.Select(h => friend.Header("Access-Control-Allow-" + h)));
        Assert.Null(foe.Header("Access-Control-Allow-Origin"));
    }

    [Fact]
    public async Task Weights_share_the_requests_and_the_share_of_what_is_not_there_gets_an_error()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        await rig.ServiceAsync(ns, "b");
        var visitor = await rig.RouteAsync(ns, """
            - backendRefs: [{name: a, port: 80, weight: 7}, {name: b, port: 80, weight: 0}, {name: missing, port: 80, weight: 3}]
            - matches: [{path: {value: /none}}]
            """);
        var answers = new List<string>();
        for (var i = 0; i < 200; i++)
        {
            answers.Add(await visitor.WhoAsync("/"));
        }

        Assert.Equal(["500", "a"], answers.Distinct().Order());
        Assert.InRange(answers.Count(a => a == "a"), 120, 160);
        Assert.Equal("500", await visitor.AskAsync("/none"));
        await rig.SaysAsync("HTTPRoute", ns, "r", "0:ResolvedRefs=False/BackendNotFound");
    }

    [Fact]
    public async Task Clients_cannot_say_who_they_are_nor_get_past_a_rule_by_spelling()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        var visitor = await rig.RouteAsync(ns, """
            - backendRefs: [{name: a, port: 80}]
            - matches: [{path: {value: /admin}}, {headers: [{name: X-Forwarded-Proto, value: https}]}]
            """);

        using var answer = await visitor.SendAsync(
            "/", null, false, "X-Forwarded-For: 6.6.6.6", "X-Forwarded-Proto: https", "X_Forwarded_For: 6.6.6.6", "Forwarded: for=6.6.6.6", "X-Forwarded-Prefix: /x",
            "X-Real-IP: 6.6.6.6", "Connection: X-Real-IP");
        Assert.Equal(
            ["127.0.0.1", "http", "example.com", "80", "127.0.0.1", null, null, null, "example.com"],
            new[] { "X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Forwarded-Port", "X-Real-IP", "X_Forwarded_For", "Forwarded", "X-Forwarded-Prefix", "Host" }
                .Select(h => answer.Header("Saw-" + h)));
        foreach (var path in new[] { "/x/../admin", "/%61dmin", "/x/%2e%2e/admin/y" })
        {
            Assert.Equal((path, "500"), (path, await visitor.AskAsync(path)));
        }

        foreach (var path in new[] { "//admin", "/admin%2Fy", "/admin;x/y", "/x/..%2fadmin", "/x/..;/admin", "/admin\\y" })
        {
            Assert.Equal((path, "400"), (path, await visitor.AskAsync(path)));
        }

        Assert.Equal("a /b%2Fc//d%25?e=%2f", await visitor.AskAsync("/a/../b%2Fc//d%25?e=%2f"));
    }

    [Fact]
    public async Task A_rule_that_cannot_be_applied_keeps_its_requests_from_the_backend()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        await rig.ApplyAsync("Service", ns, "inside", "spec: {type: ExternalName, externalName: localhost, ports: [{port: 80}]}");
        var visitor = await rig.RouteAsync(ns, """
            - backendRefs: [{name: a, port: 80}]
            - {matches: [{path: {value: /name}}], backendRefs: [{name: inside, port: 80}]}
            - {matches: [{path: {value: /auth}}], backendRefs: [{name: a, port: 80}], filters: [{type: ExternalAuth}]}
            - {matches: [{path: {value: /length}}], backendRefs: [{name: a, port: 80}], filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: content-length, value: '1'}]}}]}
            - {matches: [{path: {value: /line}}], backendRefs: [{name: a, port: 80}], filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x, value: "a\r\nb: c"}]}}]}
            - {matches: [{path: {type: RegularExpression, value: 'a)|(.*'}}]}
            """);

        Assert.Equal(["a", "500", "500", "500", "500"], await Task.WhenAll(new[] { "/", "/name", "/auth", "/length", "/line" }.Select(path => visitor.WhoAsync(path))));
        await rig.SaysAsync("HTTPRoute", ns, "r", "0:PartiallyInvalid=True/UnsupportedValue", "0:ResolvedRefs=False/BackendNotFound");
    }

    [Fact]
    public async Task A_route_that_leads_to_its_own_gateway_comes_to_an_end()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ApplyAsync("Service", ns, "self", "spec: {ports: [{name: web, port: 80}]}");
        var visitor = await rig.RouteAsync(ns, "- {backendRefs: [{name: self, port: 80}], filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [via]}}]}");
        await rig.EndpointAsync(ns, "self", "self", visitor.Port);

        await Rig.BecomesAsync("508", () => visitor.AskAsync("/"));
    }

    [Fact]
    public async Task Timeouts_end_requests_and_retries_send_them_again_with_their_bodies()
    {
        var ns = await rig.NewNamespaceAsync();
        var echo = await rig.ServiceAsync(ns, "a");
        var visitor = await rig.RouteAsync(ns, """
            - {backendRefs: [{name: a, port: 80}]}
            - {matches: [{path: {value: /whole}}], backendRefs: [{name: a, port: 80}], timeouts: {request: 50ms}}
            - {matches: [{path: {value: /try}}], backendRefs: [{name: a, port: 80}], timeouts: {backendRequest: 50ms}, retry: {attempts: 1}}
            - {matches: [{path: {value: /again}}], backendRefs: [{name: a, port: 80}], retry: {codes: [500], attempts: 2, backoff: 1ms}}
            """);

        Assert.Equal(["504", "504"], [await visitor.AskAsync("/whole?hold"), await visitor.AskAsync("/try?hold")]);
        using var third = await visitor.SendAsync("POST /again?fail&times=2", "order", false, "Content-Type: text/x");
        Assert.Equal(("a /again?fail&times=2 order", "text/x"), (await third.Content.ReadAsStringAsync(Rig.Token), third.Header("Saw-Content-Type")));
        Assert.Equal("500", await visitor.AskAsync("/again?fail&times=3"));

        // Unasked, nothing is sent again to a replica that is not known to be broken.
        Assert.Equal(["a", "502"], [await visitor.WhoAsync("/again?abort&times=1"), await visitor.WhoAsync("/?abort&times=1")]);
        using var once = await visitor.SendAsync("POST /buy?abort&times=1", "order");
        Assert.Equal((HttpStatusCode.BadGateway, 1), (once.StatusCode, echo.Seen.Count(r => r.StartsWith("/buy", StringComparison.Ordinal))));
    }

    [Fact]
    public async Task A_mirror_gets_copies_and_nobody_waits_for_it()
    {
        var ns = await rig.NewNamespaceAsync();
        (await rig.ServiceAsync(ns, "a")).Release.SetResult();
        var (mirror, never) = (await rig.ServiceAsync(ns, "mirror"), await rig.ServiceAsync(ns, "never"));
        var visitor = await rig.RouteAsync(ns, """
            - backendRefs: [{name: a, port: 80}]
              filters:
              - {type: RequestMirror, requestMirror: {backendRef: {name: never, port: 80}, percent: 0}}
              - {type: RequestMirror, requestMirror: {backendRef: {name: mirror, port: 80}}}
            """);

        Assert.Equal("a /1?hold", await visitor.AskAsync("/1?hold"));
        using var posted = await visitor.SendAsync("POST /2?hold", "body");
        await Eventually.HoldsAsync(() => mirror.Seen.Count == 2, "both are copied");
        Assert.Equal(["/1?hold", "/2?hold body"], mirror.Seen.Order());
        Assert.Empty(never.Seen);
    }

    [Fact]
    public async Task Web_sockets_and_HTTP_2_pass_on_a_port_without_TLS()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        await rig.ServiceAsync(ns, "two", "kubernetes.io/h2c");
        var visitor = await rig.RouteAsync(ns, """
            - {matches: [{method: GET}], backendRefs: [{name: a, port: 80}]}
            - {matches: [{path: {value: /two}}], backendRefs: [{name: two, port: 80}]}
            """);

        using HttpResponseMessage up = await visitor.SendAsync("/two"), down = await visitor.SendAsync("/", http2: true);
        Assert.Equal(("HTTP/2", "HTTP/1.1", "http"), (up.Header("Saw-Protocol"), down.Header("Saw-Protocol"), down.Header("Saw-X-Forwarded-Proto")));
        foreach (var version in new[] { HttpVersion.Version11, HttpVersion.Version20 })
        {
            using var socket = new ClientWebSocket { Options = { HttpVersion = version, HttpVersionPolicy = HttpVersionPolicy.RequestVersionExact } };
            await socket.ConnectAsync(new Uri("ws://example.com/"), visitor.Client, Rig.Token);
            await socket.SendAsync("hello"u8.ToArray(), WebSocketMessageType.Text, true, Rig.Token);
            var buffer = new byte[100];
            Assert.Equal("hello"u8.ToArray(), buffer[..(await socket.ReceiveAsync(buffer, Rig.Token)).Count]);
        }
    }

    [Fact]
    public async Task Calls_of_gRPC_go_by_service_and_method_and_keep_their_trailers()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        await rig.ServiceAsync(ns, "b");
        var visitor = await rig.RouteAsync(ns, """
            - {matches: [{method: {method: Ping}}, {method: {service: shop.Cart, method: Add}}], backendRefs: [{name: a, port: 80}]}
            - {matches: [{method: {service: shop.Cart}}, {method: {type: RegularExpression, service: 'x[.].*'}, headers: [{name: v, value: '2'}]}], backendRefs: [{name: b, port: 80}]}
            """, "GRPCRoute");

        Assert.Equal(["a 0", "b 0", "a 0", "b 0", "404"], await Task.WhenAll(new[] { "shop.Cart/Add", "shop.Cart/Ping", "other/Ping", "x.y/Z", "shop.Carts/Add" }.Select(CallAsync)));
        Assert.Equal("404", await visitor.AskAsync("/shop.Cart/Add"));

        async Task<string> CallAsync(string method)
        {
            using var answer = await visitor.SendAsync("POST /" + method, "message", true, "Content-Type: application/grpc", "V: 2");
            return answer.IsSuccessStatusCode ? $"{(await answer.Content.ReadAsStringAsync())[0]} {answer.TrailingHeaders.GetValues("grpc-status").Single()}" : $"{(int)answer.StatusCode}";
        }
    }
}
