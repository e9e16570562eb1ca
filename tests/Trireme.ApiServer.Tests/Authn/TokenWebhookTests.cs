using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Tests.Callouts;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Component.Metrics;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Authn;

public sealed class TokenWebhookTests : IAsyncDisposable
{
    private readonly InMemoryStore _store = new();
    private readonly HostHarness _harness = new();
    private readonly FakeTimeProvider _time = new();

    private readonly StandInWebhook _hook = new(review => review.Find("spec", "token")!.AsString() switch
    {
        "of-ann" => "{authenticated: true, user: {username: ann, uid: '7', groups: [dev], extra: {k: [v]}}}",
        "of-bob" => "{authenticated: true, user: {username: bob}, audiences: [vault]}",
        "nameless" => "{authenticated: true, user: {groups: ['system:masters']}}",
        var other => $"{{authenticated: false, user: {{username: eve}}, error: '{other} is not known'}}",
    });

    [Fact]
    public async Task Tokens_that_nobody_here_knows_are_the_webhooks_to_judge_and_no_others()
    {
        var host = await _harness.StartAsync(_store, options => options with { TokenWebhook = new(_hook.WriteKubeconfig(_harness.PathOf("hook.conf"))) { Version = "v1beta1" } });
        using var client = _harness.Client(host);
        var self = await HostHarness.JsonAsync(await WhoAmIAsync("of-ann"));
        Assert.Equal("""{"username":"ann","uid":"7","groups":["dev","system:authenticated"],"extra":{"k":["v"]}}""", self.GetProperty("status").GetProperty("userInfo").GetRawText());
        Assert.Equal(HttpStatusCode.Unauthorized, (await WhoAmIAsync("wrong")).StatusCode);
        Assert.Equal(HttpStatusCode.Created, (await WhoAmIAsync("alice-token")).StatusCode);
        Assert.Equal(HttpStatusCode.Unauthorized, (await WhoAmIAsync("abcdef.0123456789abcdef")).StatusCode);
        Assert.Equal(["of-ann", "wrong"], _hook.Asked.Select(asked => asked.Find("spec", "token")!.AsString()));
        Assert.Equal("authentication.k8s.io/v1beta1", _hook.Asked.First()["apiVersion"]!.AsString());

        Task<HttpResponseMessage> WhoAmIAsync(string token)
        {
            client.DefaultRequestHeaders.Authorization = new("Bearer", token);
            return client.PostAsync("/apis/authentication.k8s.io/v1/selfsubjectreviews", new StringContent("{}"));
        }
    }

    [Fact]
    public async Task A_token_counts_for_its_own_user_and_audience_alone()
    {
        var tokens = Open();
        (string Token, string[] Audiences, string? User)[] cases =
            [("of-ann", [], "ann"), ("of-ann", ["vault"], null), ("of-bob", ["vault", "x"], "bob"), ("of-bob", [], null), ("nameless", [], null), ("s3cret", [], null)];
        foreach (var (token, audiences, user) in cases.Concat(cases))
        {
            var result = await tokens.AuthenticateAsync(token, audiences, default);
            Assert.Equal(user, result.User?.Name);
            Assert.DoesNotContain(token, result.Failure ?? "", StringComparison.Ordinal);
        }

        Assert.Equal(cases.Length, _hook.Asked.Count);
    }

    [Fact]
    public async Task When_its_time_is_up_a_token_is_nobodys_until_the_webhook_answers_again()
    {
        var tokens = Open();
        Assert.NotNull((await tokens.AuthenticateAsync("of-ann", [], default)).User);
        _hook.Code = 403;
        _time.Advance(TimeSpan.FromSeconds(4));
        Assert.NotNull((await tokens.AuthenticateAsync("of-ann", [], default)).User);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Contains("status code 403", (await tokens.AuthenticateAsync("of-ann", [], default)).Failure, StringComparison.Ordinal);
        _hook.Code = 200;
        Assert.NotNull((await tokens.AuthenticateAsync("of-ann", [], default)).User);
    }

    [Fact]
    public async Task A_no_is_forgotten_long_before_a_yes()
    {
        var tokens = Open(seconds: 120);
        foreach (var passed in (int[])[0, 9, 1])
        {
            _time.Advance(TimeSpan.FromSeconds(passed));
            await tokens.AuthenticateAsync("of-ann", [], default);
            await tokens.AuthenticateAsync("wrong", [], default);
        }

        Assert.Equal(["of-ann", "wrong", "wrong"], _hook.Asked.Select(asked => asked.Find("spec", "token")!.AsString()));
    }

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        await _hook.DisposeAsync();
        await _store.DisposeAsync();
    }

    private BearerTokenAuthenticator Open(int seconds = 5) => new([], _time)
    {
        Outside = new WebhookTokenAuthenticator(
            new(_hook.WriteKubeconfig(_harness.PathOf("hook.conf"))) { CacheTtl = TimeSpan.FromSeconds(seconds) }, ["api"], new MetricsRegistry(), _time, NullLogger.Instance),
    };
}
