using System.Net;

namespace Trireme.Ingress.Tests;

public sealed class NginxRoutingTests(ServingRig rig) : IClassFixture<ServingRig>
{
    [Theory]
    [InlineData("/app(/|$)(.*)", "/$2", "/APP/x?q=1", "a /x?q=1")]
    [InlineData("/app(/|$)(.*)", "/$2", "/app", "a /")]
    [InlineData("/app(/|$)(.*)", "/$2", "/apple", "404")]
    [InlineData("/app(/|$)(.*)", "/$2", "/app//a%20b%3F%0D%0A%25%FF", "a /a%20b%3F%0D%0A%25%FF")]
    [InlineData("/app", "/", "/apple/x", "a /")]
    [InlineData("/ä/(?P<id>[0-9]+)/(.*)", "/$2/$1", "/%C3%A4/7/x", "a /x/7")]
    [InlineData("/(.*)", "/index.php?p=$1", "/a&admin=1?q", "a /index.php?p=a%26admin%3D1&q")]
    [InlineData("/(.*)", "/$1?", "/a?q", "a /a")]
    [InlineData("/static(.*)", "/public/$1", "/static../secret", "400")]
    [InlineData("/static(.*)", "/public/$1", "/static..%2Fsecret", "400")]
    [InlineData("/(a+)+$", "/", "/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!", "404")]
    public async Task Paths_are_rewritten(string path, string target, string request, string expected)
    {
        var site = await Site.CreateAsync(rig);
        Assert.Empty(await site.ApplyAsync("i", path, $"rewrite-target={target}"));
        Assert.Equal(expected, await site.AskAsync(request));
    }

    [Fact]
    public async Task Use_regex_affects_the_whole_host_and_the_longest_path_wins()
    {
        var site = await Site.CreateAsync(rig);
        await rig.ServiceAsync(site.Namespace, "b");
        await site.ApplyAsync("plain", "/reports b");
        Assert.Equal("404", await site.AskAsync("/Reports2"));

        await site.ApplyAsync("regex", "/.*", "use-regex=true");
        Assert.Equal(("b /Reports2", "a /r"), (await site.AskAsync("/Reports2"), await site.AskAsync("/r")));
    }

    [Theory]
    [InlineData("/", "/x?q", "301 https://new.test", "permanent-redirect=https://new.test")]
    [InlineData(
        "/",
        "/x?q",
        "308 https://new.test/x?q",
        "permanent-redirect=https://new.test$request_uri",
        "permanent-redirect-code=308"
    )]
    [InlineData("/", "/x", "302 https://new.test/", "temporal-redirect=https://new.test/")]
    [InlineData("/(.*)", "/x?q", "302 https://new.test/x?q", "rewrite-target=https://new.test/$1")]
    [InlineData("/go(.*)", "/go/x.test", "302 http://HOST//x.test", "temporal-redirect=/$1", "use-regex=true")]
    [InlineData("/app", "/", "302 http://HOST/app", "app-root=/app")]
    [InlineData("/docs/", "/docs?q", "301 http://HOST/docs/?q", "proxy-body-size=0")]
    [InlineData("/docs/", "/docs", "200")]
    public async Task Requests_are_redirected(string path, string request, string expected, params string[] annotations)
    {
        var site = await Site.CreateAsync(rig);
        Assert.Empty(await site.ApplyAsync("i", path, annotations));
        Assert.Equal(
            expected.Replace("HOST", site.Host, StringComparison.Ordinal),
            await site.HeaderAsync(request, "Location")
        );
    }

    [Theory]
    [InlineData("a /", "must be a size", "proxy-body-size=8MB")]
    [InlineData("a /", "is not supported", "server-alias=x.test")]
    [InlineData("a /", "is never executed", "configuration-snippet=add_header A b;")]
    [InlineData("a /", "must be a host name", "upstream-vhost=a\r\nX: y")]
    [InlineData("a /", "supported variables", "permanent-redirect=https://x.test/$cookie_id")]
    [InlineData("a /", "until you remove", "denylist-source-range=0.0.0.0/0", "trireme.dev/serve-unprotected=true")]
    [InlineData("503", "CIDRs", "whitelist-source-range=127.0.0.1,10.0.0.0/33")]
    [InlineData("503", "must be basic", "auth-type=digest", "auth-secret=users")]
    [InlineData("503", "namespace of the Ingress", "auth-type=basic", "auth-secret=other/users")]
    [InlineData("503", "namespace of the Ingress", "backend-protocol=HTTPS", "proxy-ssl-secret=other/ca")]
    [InlineData("503", "host is fixed", "auth-url=http://login$args/")]
    [InlineData("503", "ssl-passthrough", "auth-url=http://login.test", "ssl-passthrough=true")]
    [InlineData("503", "auth-snippet", "auth-url=http://login.test", "auth-snippet=proxy_set_header X-Role admin;")]
    public async Task What_does_not_apply_warns_and_closes_only_restricted_routes(
        string response,
        string warning,
        params string[] annotations
    )
    {
        var site = await Site.CreateAsync(rig);
        Assert.Contains(warning, await site.ApplyAsync("i", "/", annotations), StringComparison.Ordinal);
        Assert.Equal(response, await site.AskAsync("/"));
    }

    [Theory]
    [InlineData("force-ssl-redirect=true")]
    [InlineData("permanent-redirect=https://new.test")]
    [InlineData("rewrite-target=/$1")]
    [InlineData("denylist-source-range=0.0.0.0/0")]
    [InlineData("auth-tls-secret=not-issued-yet")]
    [InlineData("ssl-passthrough=true")]
    [InlineData("server-snippet=deny all;")]
    public async Task An_acme_solver_is_reached_beside_any_annotation(string annotation)
    {
        const string Token = "/.well-known/acme-challenge/a-B_1";
        var site = await Site.CreateAsync(rig);
        await rig.ServiceAsync(site.Namespace, "solver");
        await site.ApplyAsync("i", "/(longer-than-the-path-of-the-solver-is|.*)", annotation, "use-regex=true");

        Assert.Empty(await site.ApplyAsync("solver", $"{Token} solver", "whitelist-source-range=0.0.0.0/0,::/0"));
        Assert.Equal($"solver {Token}", await site.AskAsync(Token));
        Assert.DoesNotContain("solver", await site.AskAsync($"{Token}/x"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_prefix_counts_its_slash_against_a_pattern()
    {
        var site = await Site.CreateAsync(rig);
        await site.ApplyAsync("all", "/(.*)", "rewrite-target=/$1");
        site.PathType = "Prefix";
        await site.ApplyAsync("api", "/api", "allowlist-source-range=192.0.2.1");
        Assert.Equal(("403", "a /x"), (await site.AskAsync("/api/x"), await site.AskAsync("/x")));
    }

    [Fact]
    public async Task Sizes_timeouts_and_headers_apply()
    {
        var site = await Site.CreateAsync(rig);
        await site.ApplyAsync("i", "/", "proxy-body-size=1k", "upstream-vhost=$service_name.internal:81");
        await site.ApplyAsync("slow", "/slow", "proxy-read-timeout=1");
        await site.ApplyAsync("grpc", "/grpc", "backend-protocol=GRPC");
        await site.ApplyAsync("big", "/big", "proxy-buffer-size=128k");
        var slow = site.AskAsync("/slow?hold");

        Assert.Equal("200 a.internal:81", await site.HeaderAsync("/", "Saw-Host"));
        Assert.Equal("200 HTTP/2", await site.HeaderAsync("/grpc", "Saw-Protocol"));
        Assert.Equal(
            (200, 413, 413),
            (await PostAsync(1024), await PostAsync(1025), await PostAsync(2000, "Transfer-Encoding: chunked"))
        );
        site.Backend.Intercept = http => http.Response.Headers["Big"] = new string('x', 100_000);
        Assert.Equal(("502", "a /big"), (await site.AskAsync("/"), await site.AskAsync("/big")));
        Assert.Equal("504", await slow);

        async Task<int> PostAsync(int bytes, params string[] headers)
        {
            using var response = await site.Plain.SendAsync(
                $"POST {site.Host}/",
                new string('x', bytes),
                false,
                headers
            );
            return (int)response.StatusCode;
        }
    }

    [Theory]
    [InlineData("", "https://any.test", "*")]
    [InlineData("https://*.app.test, https://b.test", "https://a.app.test", "https://a.app.test")]
    [InlineData("https://*.app.test", "https://a.b.app.test", null)]
    [InlineData("app.test", "https://any.test", null)]
    public async Task Preflights_of_allowed_origins_need_no_login(string allowed, string origin, string? expected)
    {
        const string Header = "Access-Control-Allow-Origin";
        var site = await Site.CreateAsync(rig);
        await site.SecretAsync("users", ("auth", "ann:{PLAIN}pw"));
        await site.ApplyAsync(
            "i",
            "/",
            "enable-cors=true",
            $"cors-allow-origin={allowed}",
            "auth-type=basic",
            "auth-secret=users"
        );

        using var preflight = await site.Plain.SendAsync($"OPTIONS {site.Host}/", null, false, $"Origin: {origin}");
        Assert.Equal(
            (expected is null ? HttpStatusCode.Unauthorized : HttpStatusCode.NoContent, expected),
            (preflight.StatusCode, preflight.Header(Header))
        );
        Assert.Equal($"401 {expected}".TrimEnd(), await site.HeaderAsync("/", Header, $"Origin: {origin}"));
    }

    [Fact]
    public async Task A_session_stays_with_its_endpoint_until_that_fails()
    {
        var site = await Site.CreateAsync(rig);
        await site.ApplyAsync("i", "/", "affinity=cookie", "session-cookie-name=route", "session-cookie-max-age=60");
        var set = await site.HeaderAsync("/", "Set-Cookie");
        Assert.Matches("^200 route=[0-9a-f]+; Path=/; Max-Age=60; HttpOnly$", set);
        var cookie = $"Cookie: x=y; {set[4..].Split(';')[0]}";
        await rig.EndpointAsync(site.Namespace, "a", "b", rig.Own(await Echo.StartAsync("b")).Port);
        await Rig.BecomesAsync("b /", () => site.AskAsync("/"));

        Assert.All(await Task.WhenAll(Enumerable.Range(0, 6).Select(_ => site.AskAsync("/", cookie))), text =>
            Assert.Equal("a /", text)
        );
        Assert.Equal("200", await site.HeaderAsync("/", "Set-Cookie", cookie));
        await site.Backend.DisposeAsync();
        Assert.StartsWith("200 route=", await site.HeaderAsync("/", "Set-Cookie", cookie), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_canary_is_chosen_by_header_cookie_and_weight_behind_the_restrictions_of_its_primary()
    {
        var site = await Site.CreateAsync(rig);
        await rig.ServiceAsync(site.Namespace, "b");
        await site.ApplyAsync(
            "canary",
            "/ b",
            "canary=true",
            "canary-by-header=Try",
            "canary-by-cookie=try",
            "canary-weight=25"
        );
        Assert.Equal("404", await site.AskAsync("/", "Try: always"));

        await site.ApplyAsync("main", "/");
        Assert.Equal("b /", await site.AskAsync("/", "Try: always", "Cookie: try=never"));
        Assert.Equal("a /", await site.AskAsync("/", "Try: never", "Cookie: try=always"));
        Assert.Equal("b /", await site.AskAsync("/", "Try: other", "Cookie: try=always"));
        var responses = await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => site.AskAsync("/")));
        Assert.InRange(responses.Count(text => text == "b /"), 7, 13);

        await site.ApplyAsync("canary", "/ b", "canary=true", "canary-weight=100", "allowlist-source-range=192.0.2.1");
        Assert.Equal("a /", await site.AskAsync("/"));
        await site.ApplyAsync(
            "canary",
            "/ b",
            "canary=true",
            "canary-by-header=Try",
            "canary-by-header-pattern=^v[23]"
        );
        Assert.Equal(("b /", "a /"), (await site.AskAsync("/", "Try: v2.1"), await site.AskAsync("/", "Try: always")));
        await site.ApplyAsync("main", "/", "allowlist-source-range=192.0.2.1");
        Assert.Equal("403", await site.AskAsync("/", "Try: v2"));
    }

    [Fact]
    public async Task A_guest_namespace_cannot_change_the_paths_of_a_shared_host()
    {
        var (owner, guest) = (await Site.CreateAsync(rig, tls: true), await Site.CreateAsync(rig));
        guest.Host = owner.Host;
        await owner.ApplyAsync("i", "/shop", "trireme.dev/share-hosts-with=*");
        await guest.ApplyAsync("canary", "/shop", "canary=true", "canary-weight=100");
        await guest.ApplyAsync("regex", "/guest", "use-regex=true", "ssl-passthrough=true");

        Assert.Equal(("a /shop", "404"), (await owner.AskAsync("/shop"), await owner.AskAsync("/SHOP")));
        Assert.DoesNotContain("/shop", guest.Backend.Seen);
        Assert.Equal("site", await owner.Secure.HandshakeAsync(owner.Host));
    }
}
