using System.Buffers.Text;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Requests;

namespace Trireme.ApiServer.Tests.Authn;

/// <summary>How tokens arrive, where they are remembered, and that they go no further.</summary>
public sealed class BearerTests
{
    private const string Prefix = "base64url.bearer.authorization.k8s.io.";

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero));

    [Fact]
    public async Task A_token_that_was_good_for_another_audience_is_not_good_for_the_API()
    {
        var tokens = new BearerTokenAuthenticator([new VaultTokens()], _time);
        Assert.NotNull((await tokens.AuthenticateAsync("T", ["vault"], CancellationToken.None)).User);

        Assert.Null((await tokens.AuthenticateAsync("T", [], CancellationToken.None)).User);
        Assert.Null((await tokens.AuthenticateAsync("T\nvault", [], CancellationToken.None)).User);
        Assert.Null((await tokens.AuthenticateAsync("T", ["api"], CancellationToken.None)).User);
        Assert.NotNull((await tokens.AuthenticateAsync(WebSocket("chat", Prefix + Encode("T")), CancellationToken.None)).Failure);
        Assert.NotNull((await tokens.AuthenticateAsync(WebSocket("chat", Prefix + Encode("T\nvault")), CancellationToken.None)).Failure);
    }

    [Fact]
    public async Task A_token_among_subprotocols_counts_where_a_WebSocket_is_opened_and_goes_no_further()
    {
        var seen = new List<(string User, string Protocols)>();
        var tokens = new BearerTokenAuthenticator([new StaticTokenAuthenticator(["secret,alice,1"])], _time);
        var stage = new AuthenticationStage([tokens], allowAnonymous: _ => true, NullLogger<AuthenticationStage>.Instance, (http, context) =>
        {
            seen.Add((context.User.Name, http.Request.Headers.SecWebSocketProtocol.ToString()));
            return Task.CompletedTask;
        });
        Task SendAsync(HttpContext http) => stage.InvokeAsync(http, new RequestContext
        {
            Info = RequestInfoFactory.Create(http),
            Authorizer = new ApiServer.Authz.UnionAuthorizer([]),
            Draining = CancellationToken.None,
            AuditId = "",
        });

        await SendAsync(WebSocket("v5.channel.k8s.io", Prefix + Encode("secret"), "v4.channel.k8s.io"));
        var plain = WebSocket("v5.channel.k8s.io", Prefix + Encode("secret"));
        plain.Request.Headers.Remove("Upgrade");
        await SendAsync(plain);
        Assert.Equal([("alice", "v5.channel.k8s.io, v4.channel.k8s.io"), (UserInfo.Anonymous, "v5.channel.k8s.io")], seen);

        // Alone it would have to be answered with.
        await Assert.ThrowsAsync<ApiStatusException>(() => SendAsync(WebSocket(Prefix + Encode("secret"))));
    }

    [Fact]
    public async Task A_token_without_an_audience_is_for_this_API_only()
    {
        var tokens = new ApiTokenAuthenticator(new StaticTokenAuthenticator(["secret,alice,1"]), ["api"]);
        Assert.Equal(["api"], (await tokens.AuthenticateAsync("secret", [], CancellationToken.None)).Audiences);
        Assert.Equal(["api"], (await tokens.AuthenticateAsync("secret", ["vault", "api"], CancellationToken.None)).Audiences);
        Assert.Null((await tokens.AuthenticateAsync("secret", ["vault"], CancellationToken.None)).User);
    }

    [Fact]
    public async Task Any_number_of_unknown_bootstrap_tokens_asks_the_store_but_now_and_then()
    {
        var reader = new FakeResourceReader();
        var bootstrap = new BootstrapTokenAuthenticator(reader, _time);
        Task<AuthenticationResult> TryAsync(int i) => bootstrap.AuthenticateAsync($"{i:000000}.0123456789abcdef", [], CancellationToken.None).AsTask();

        // The first is answered at once; those after it wait for one look together.
        Assert.NotNull((await TryAsync(0)).Failure);
        var flood = Enumerable.Range(1, 1000).Select(TryAsync).ToList();
        Assert.Equal(1, reader.Waits);
        await TestKit.Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(250));
                return flood.TrueForAll(t => t.IsCompleted);
            },
            "all are answered");
        Assert.Equal(2, reader.Waits);
    }

    private static string Encode(string token) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(token));

    private static DefaultHttpContext WebSocket(params string[] protocols)
    {
        var http = new DefaultHttpContext();
        http.Request.Method = "GET";
        http.Request.Path = "/api/v1/namespaces/default/pods/p/exec";
        http.Request.Headers.Connection = "Upgrade";
        http.Request.Headers.Upgrade = "websocket";
        http.Request.Headers.SecWebSocketProtocol = string.Join(",", protocols);
        return http;
    }

    /// <summary>Knows one token, and it is meant for a vault.</summary>
    private sealed class VaultTokens : ITokenAuthenticator
    {
        public ValueTask<AuthenticationResult> AuthenticateAsync(string token, IReadOnlyList<string> audiences, CancellationToken cancellationToken) =>
            ValueTask.FromResult(token == "T" && audiences.Contains("vault") ? AuthenticationResult.Success(new UserInfo("robot"), ["vault"]) : AuthenticationResult.Failed("not for you"));
    }
}
