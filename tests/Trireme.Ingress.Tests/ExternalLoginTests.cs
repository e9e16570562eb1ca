using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

public sealed class ExternalLoginTests(ServingRig rig) : IClassFixture<ServingRig>
{
    [Theory]
    [InlineData("X-Note: a\u0001b", false)]
    [InlineData("Cookie: a=\u007f", false)]
    [InlineData("X-Note: a\u000bb", true)]
    [InlineData("User-Agent: a\r\nX-Added:1", true)]
    public async Task A_header_with_a_control_character_reaches_no_server(string header, bool http2)
    {
        var (site, login) = await StartAsync();

        // Kestrel may reset the stream before the ingress sees it.
        _ = await Record.ExceptionAsync(async () =>
            (await site.Plain.SendAsync($"{site.Host}/protected", null, http2, header)).Dispose()
        );

        Assert.Empty(login.Seen);
        Assert.DoesNotContain("/protected", site.Backend.Seen);
    }

    [Fact]
    public async Task A_tab_is_allowed_and_another_control_character_is_a_bad_request()
    {
        var (site, _) = await StartAsync();

        Assert.Equal("a /protected", await site.AskAsync("/protected", "X-Note: a\tb"));
        Assert.Equal("400", await site.AskAsync("/protected", "X-Note: a\u0001b"));
    }

    [Fact]
    public async Task A_control_character_from_the_login_server_does_not_reach_the_backend()
    {
        var site = await Site.CreateAsync(rig);
        using var login = new ScriptedBackend("HTTP/1.1 200 OK\r\nX-User: a\u0001b\r\nContent-Length: 0\r\n\r\n");
        await rig.ApplyAsync("Service", site.Namespace, "login", "spec: {ports: [{name: web, port: 80}]}");
        await rig.EndpointAsync(site.Namespace, "login", "login", login.Start().Port);
        await site.ApplyAsync(
            "i",
            "/",
            $"auth-url=http://login.{site.Namespace}.svc/auth",
            "auth-response-headers=X-User"
        );

        await Eventually.HoldsAsync(
            async () => await site.AskAsync("/protected") == "500" && !login.Requests.IsEmpty,
            "the login server has answered"
        );

        Assert.DoesNotContain("/protected", site.Backend.Seen);
    }

    private async Task<(Site Site, Echo Login)> StartAsync()
    {
        var site = await Site.CreateAsync(rig);
        var login = await rig.ServiceAsync(site.Namespace, "login");
        login.Fault = _ => Task.CompletedTask;
        await site.ApplyAsync("i", "/", $"auth-url=http://login.{site.Namespace}.svc/auth");
        await Rig.BecomesAsync("a /", () => site.AskAsync("/"));
        login.Seen.Clear();
        return (site, login);
    }
}
