using System.Net;
using Microsoft.AspNetCore.Http;
using Trireme.Api.Models.Core.V1;
using Trireme.Ingress.Access;

namespace Trireme.Ingress.Tests;

public sealed class NginxAccessTests(ServingRig rig) : IClassFixture<ServingRig>
{
    [Theory]
    [InlineData("a /", "whitelist-source-range=192.0.2.0/24, 127.0.0.1")]
    [InlineData("403", "allowlist-source-range=192.0.2.7/24")]
    [InlineData("403", "allowlist-source-range=127.0.0.0/8", "denylist-source-range=127.0.0.1")]
    [InlineData("a /", "denylist-source-range=192.0.2.1")]
    [InlineData("401", "allowlist-source-range=127.0.0.1", "auth-type=basic", "auth-secret=users")]
    [InlineData("a /", "allowlist-source-range=127.0.0.1", "auth-type=basic", "auth-secret=users", "satisfy=any")]
    [InlineData("401", "denylist-source-range=192.0.2.1", "auth-type=basic", "auth-secret=users", "satisfy=any")]
    public async Task Source_ranges_use_the_address_of_the_connection(string expected, params string[] annotations)
    {
        var site = await Site.CreateAsync(rig);
        await site.SecretAsync("users", ("auth", "ann:{PLAIN}pw"));
        Assert.Empty(await site.ApplyAsync("i", "/", annotations));
        Assert.Equal(expected, await site.AskAsync("/", "X-Forwarded-For: 192.0.2.1", "X-Real-IP: 192.0.2.1"));
    }

    [Theory]
    [InlineData("/", "false")]
    [InlineData("/admin", "false")]
    [InlineData("/admin.*", "false")]
    [InlineData("/admin(.*)", "true")]
    [InlineData("/admin(?!/public)", "true")]
    public async Task No_spelling_of_a_restricted_path_reaches_the_public_rule(string path, string regex)
    {
        var site = await Site.CreateAsync(rig);
        await site.ApplyAsync("public", "/");
        await site.ApplyAsync("restricted", path, "allowlist-source-range=192.0.2.1", $"use-regex={regex}");

        string[] requests =
        [
            "/admin",
            "/ADMIN/",
            "/admin.php",
            "//admin",
            "/%61dmin",
            "/x/../admin",
            "/%2Fadmin",
            "/;x/admin",
            "/admin%0A",
            "./admin",
            ":81/admin",
            "/.well-known/acme-challenge/../../admin",
        ];
        Assert.All(await Task.WhenAll(requests.Select(request => site.AskAsync(request))), status =>
            Assert.Matches("^(400|403|503)$", status)
        );
    }

    [Fact]
    public async Task Basic_authentication_follows_its_secret()
    {
        var site = await Site.CreateAsync(rig);
        await site.ApplyAsync(
            "i",
            "/",
            "auth-type=basic",
            $"auth-secret={site.Namespace}/users",
            "auth-realm=My \"site\""
        );
        Assert.Equal("503", await site.AskAsync("/"));
        await site.ReportsAsync("users\" not found");

        await site.SecretAsync("users", ("auth", "ann:{PLAIN}old"));
        await Rig.BecomesAsync("401 Basic realm=\"My site\"", () => site.HeaderAsync("/", "WWW-Authenticate"));
        Assert.Equal("200", await site.HeaderAsync("/", "Saw-Authorization", Site.Login("ann:old")));

        await site.SecretAsync("users", ("auth", "ann:{PLAIN}new"));
        await Rig.BecomesAsync("401", () => site.AskAsync("/", Site.Login("ann:old")));
        await rig.DeleteAsync("Secret", site.Namespace, "users");
        await Rig.BecomesAsync("503", () => site.AskAsync("/", Site.Login("ann:new")));
    }

    [Fact]
    public async Task A_host_with_a_certificate_asks_for_passwords_only_over_https()
    {
        var site = await Site.CreateAsync(rig, tls: true);
        await site.SecretAsync("users", ("ann", "{PLAIN}pw\n"));
        await site.ApplyAsync("i", "/", "auth-type=basic", "auth-secret=users", "auth-secret-type=auth-map");
        Assert.Equal(
            ("308", "a /"),
            (await site.AskAsync("/"), await site.Secure.AskAsync(site.Host + "/", Site.Login("ann:pw")))
        );
    }

    [Fact]
    public async Task A_rate_limit_allows_its_burst_and_outlives_other_changes()
    {
        var site = await Site.CreateAsync(rig);
        await site.ApplyAsync("i", "/", "limit-rpm=1");
        var responses = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => site.AskAsync("/")));
        Assert.Equal(2, responses.Count(text => text == "503"));

        await site.ApplyAsync("other", "/other");
        Assert.Equal(("503", "a /other"), (await site.AskAsync("/"), await site.AskAsync("/other")));
        await site.ApplyAsync("i", "/", "limit-rpm=1", "limit-whitelist=127.0.0.1");
        Assert.Equal("a /", await site.AskAsync("/"));
    }

    [Theory]
    [InlineData("http://login.NAMESPACE.svc.cluster.local")]
    [InlineData("http://198.51.100.7.test:PORT")]
    [InlineData("https://$host")]
    public async Task Another_server_decides_about_each_request(string origin)
    {
        var site = await Site.CreateAsync(rig, tls: true);
        var login = await rig.ServiceAsync(site.Namespace, "login");
        login.Intercept = Authorize;
        await site.ApplyAsync("login", "/oauth2 login");
        Assert.Empty(
            await site.ApplyAsync(
                "i",
                "/",
                $"auth-url={Fill(origin, site, login)}/oauth2/auth",
                "auth-signin=https://sso.test/start",
                "auth-response-headers=X-User, X-Group",
                "ssl-redirect=false"
            )
        );

        Assert.Equal(
            $"302 https://sso.test/start?rd=http://{site.Host}%2Fx%3Fa%3D1",
            await site.HeaderAsync("/x?a=1", "Location")
        );
        Assert.Equal(
            ("403", "500"),
            (await site.AskAsync("/", "Cookie: s=guest"), await site.AskAsync("/", "Cookie: s=moved"))
        );
        using var response = await site.Plain.SendAsync(
            $"POST {site.Host}/y/../x",
            "body",
            false,
            "Cookie: s=ann",
            "X-User: root",
            "X-Group: root",
            "X_Group: root",
            "X-Original-URL: /public"
        );
        Assert.Equal("a /x body", await response.Content.ReadAsStringAsync(Rig.Token));
        Assert.Equal(
            ($"POST http://{site.Host}/x", "s=renewed"),
            (response.Header("Saw-X-User"), response.Header("Set-Cookie"))
        );
        Assert.Null(response.Header("Saw-X-Group") ?? response.Header("Saw-X_Group"));
        Assert.All(login.Seen, request => Assert.Equal("/oauth2/auth", request));
    }

    // The rig dials loopback for every address, so without the check each would reach this test's own listener.
    [Theory]
    [InlineData("http://127.0.0.1:PORT")]
    [InlineData("http://127.0.0.1.test:PORT")]
    [InlineData("http://192.0.2.1.test:PORT")]
    [InlineData("http://login.NAMESPACE.svc")]
    [InlineData("http://$host/protected-by-itself")]
    public async Task An_auth_url_that_leads_to_a_node_or_to_itself_fails(string url)
    {
        var site = await Site.CreateAsync(rig);
        var login = rig.Own(await Echo.StartAsync("login"));
        await rig.ApplyAsync("Service", site.Namespace, "login", "spec: {ports: [{name: web, port: 80}]}");
        await rig.EndpointAsync(site.Namespace, "login", "login", login.Port, address: "192.0.2.1");
        await site.ApplyAsync("i", "/", $"auth-url={Fill(url, site, login)}");

        Assert.Equal("500", await site.AskAsync("/"));
        Assert.Empty(login.Seen);
    }

    [Theory]
    [InlineData("127.8.0.1 ::1 ::ffff:127.0.0.1 0.0.0.0 :: 169.254.7.7 ::ffff:169.254.7.7 fe80::1%1", true)]
    [InlineData("192.0.2.1 ::ffff:192.0.2.2 2001:db8::2%1 10.201.3.0 10.201.3.1 10.96.0.1", true)]
    [InlineData("192.0.2.3 10.201.3.2 2001:db8::3", false)]
    public void Addresses_of_nodes_and_services_are_refused(string addresses, bool isRefused)
    {
        var node = new Node
        {
            Spec = new() { PodCIDRs = ["10.201.3.0/24"] },
            Status = new()
            {
                Addresses =
                [
                    new() { Address = "192.0.2.2" },
                    new() { Address = "2001:db8::2" },
                    new() { Address = "name" },
                ],
            },
        };
        var service = new Service { Spec = new() { ClusterIPs = ["10.96.0.1"] } };
        Assert.All(addresses.Split(' '), address =>
            Assert.Equal(
                isRefused,
                AuthAddresses.Refusal(IPAddress.Parse(address), [IPAddress.Parse("192.0.2.1")], [node], [service])
                    is not null
            )
        );
    }

    private static string Fill(string url, Site site, Echo login) =>
        url.Replace("NAMESPACE", site.Namespace, StringComparison.Ordinal)
            .Replace("PORT", $"{login.Port}", StringComparison.Ordinal);

    private static void Authorize(HttpContext http)
    {
        var headers = http.Request.Headers;
        http.Response.Headers["X-User"] = $"{headers["X-Original-Method"]} {headers["X-Original-URL"]}";
        http.Response.Headers.SetCookie = "s=renewed";
        http.Response.StatusCode = http.Request.Cookies["s"] switch
        {
            "ann" => 202,
            "guest" => 403,
            "moved" => 302,
            _ => 401,
        };
    }
}
