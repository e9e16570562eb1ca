using System.Net;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Callouts;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Component.Certificates;
using Trireme.Component.Metrics;
using Trireme.Primitives;
using Trireme.Storage.InMemory;
using Trireme.TestKit;
using Authorization = Trireme.ApiServer.Requests.Authorization;

namespace Trireme.ApiServer.Tests.Authz;

public sealed class WebhookAuthorizationTests : IAsyncDisposable
{
    private const string Usual = "timeout: 30s, subjectAccessReviewVersion: v1, failurePolicy: Deny";
    private const string Conditions = ", matchConditionSubjectAccessReviewVersion: v1, matchConditions: ";

    private readonly InMemoryStore _store = new();
    private readonly HostHarness _harness = new();
    private readonly FakeTimeProvider _time = new();

    private readonly StandInWebhook _hook = new(review => review.Find("spec", "user")!.AsString() switch
    {
        "friend" => "{allowed: true}",
        "both" => "{allowed: true, denied: true}",
        "unknown" => "{allowed: false}",
        _ => "{allowed: false, denied: true, reason: not today}",
    });

    [Fact]
    public async Task A_webhook_decides_about_requests_and_reviews_and_is_told_their_selectors()
    {
        var host = await _harness.StartAsync(_store, options => options with { AuthorizationConfigFile = Write(Usual) });
        using HttpClient friend = _harness.Client(host, "friend", "team"), foe = _harness.Client(host, "foe"), unknown = _harness.Client(host, "unknown"), admin = _harness.Admin(host);
        Assert.Equal(HttpStatusCode.OK, (await friend.GetAsync("/api/v1/namespaces/default/pods?labelSelector=a%3Db,n>1&fieldSelector=spec.nodeName!%3Dx")).StatusCode);
        var spec = (await _hook.NextAsync())["spec"]!;
        Assert.Equal("""["team","system:authenticated"]""", spec["groups"]!.ToString());
        Assert.Equal(
            """{"namespace":"default","verb":"list","group":"","version":"v1","resource":"pods","subresource":"","name":"","fieldSelector":"""
            + """{"requirements":[{"key":"spec.nodeName","operator":"NotIn","values":["x"]}]},"labelSelector":{"requirements":[{"key":"a","operator":"In","values":["b"]}]}}""",
            spec["resourceAttributes"]!.ToString());
        Assert.Equal("Bearer of-the-server", _hook.Caller.Authorization);

        var review = await admin.PostAsync("/apis/authorization.k8s.io/v1/subjectaccessreviews", Json(
            """{"spec":{"user":"foe","resourceAttributes":{"verb":"list","resource":"pods","labelSelector":{"requirements":[{"key":"k","operator":"Exists"}]}}}}"""));
        Assert.True((await HostHarness.JsonAsync(review)).GetProperty("status").GetProperty("denied").GetBoolean());
        Assert.Equal("k", (await _hook.NextAsync()).Find("spec", "resourceAttributes", "labelSelector", "requirements")![0]!["key"]!.AsString());

        // RBAC, which comes second, allows this to everybody.
        Assert.EndsWith("cannot get path \"/version\": not today", (await HostHarness.JsonAsync(await foe.GetAsync("/version"))).GetProperty("message").GetString(), StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, (await unknown.GetAsync("/version")).StatusCode);
        Assert.Equal(HttpStatusCode.Forbidden, (await unknown.GetAsync("/api/v1/pods")).StatusCode);

        // Admission asks it too: no role gives the friend what he grants here.
        var role = await friend.PostAsync(
            "/apis/rbac.authorization.k8s.io/v1/clusterroles", Json("""{"metadata":{"name":"r"},"rules":[{"verbs":["get"],"apiGroups":[""],"resources":["secrets"]}]}"""));
        Assert.Equal(HttpStatusCode.Created, role.StatusCode);
        Assert.Contains(_hook.Asked, asked => asked.Find("spec", "resourceAttributes", "verb")?.AsString() == "escalate");
    }

    [Theory]
    [InlineData(200, HttpStatusCode.Forbidden)]
    [InlineData(503, HttpStatusCode.InternalServerError)]
    public async Task A_webhook_that_denies_all_or_is_dead_does_not_stop_the_clusters_own_parts(int code, HttpStatusCode forOthers)
    {
        _hook.Code = code;
        var host = await _harness.StartAsync(_store, options => options with { AuthorizationConfigFile = Write(Usual, others: "") });
        (string? User, string Group, string Path)[] own =
        [
            (ClusterIdentities.Scheduler, "x", "/api/v1/pods"), (ClusterIdentities.ControllerManager, "x", "/api/v1/secrets"), (ClusterIdentities.Proxy, "x", "/api/v1/services"),
            ("system:node:a", UserInfo.NodesGroup, "/api/v1/pods?fieldSelector=spec.nodeName%3Da"), ("ann", ClusterIdentities.Administrators, "/api/v1/secrets"), (null, "", "/readyz"),
        ];
        foreach (var (user, group, path) in own)
        {
            using var client = _harness.Client(host, user, group);
            Assert.Equal(HttpStatusCode.OK, (await client.GetAsync(path)).StatusCode);
        }

        Assert.Empty(_hook.Asked);
        using HttpClient foe = _harness.Client(host, "foe"), scheduler = _harness.Client(host, ClusterIdentities.Scheduler), admin = _harness.Admin(host);
        Assert.Equal(forOthers, (await foe.GetAsync("/version")).StatusCode);
        Assert.Equal(forOthers, (await scheduler.GetAsync("/api/v1/secrets")).StatusCode);
        var result = code == 200 ? "success" : "error";
        Assert.Contains($"apiserver_authorization_webhook_evaluations_total{{name=\"hook\",result=\"{result}\"}} 2", await admin.GetStringAsync("/metrics"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Answers_hold_for_their_time_and_for_the_very_same_user()
    {
        var authorizer = Open(Usual + ", authorizedTTL: 60s, unauthorizedTTL: 10s");
        var friend = new UserInfo("friend");
        UserInfo[] users =
        [
            friend, friend with { Uid = "1" }, friend with { Groups = ["g"] }, friend with { Extra = new Dictionary<string, IReadOnlyList<string>> { ["k"] = ["v"] } }, new("foe"), new("both"),
        ];
        foreach (var (seconds, calls) in new[] { (0, 6), (9, 6), (1, 8), (50, 14) })
        {
            _time.Advance(TimeSpan.FromSeconds(seconds));
            foreach (var user in users)
            {
                Assert.Equal(user.Name == "friend" ? AuthorizationDecision.Allow : AuthorizationDecision.Deny, (await AskAsync(authorizer, user)).Decision);
            }

            Assert.Equal(calls, _hook.Asked.Count);
        }
    }

    [Fact]
    public async Task Caches_can_be_off_and_the_older_review_names_groups_its_way()
    {
        var authorizer = Open("timeout: 3s, subjectAccessReviewVersion: v1beta1, failurePolicy: Deny, cacheAuthorizedRequests: false");
        await AskAsync(authorizer, new("friend", "g"));
        Assert.True(authorizer.Authorize(new() { User = new("friend", "g"), Verb = "get", Path = "/x" }).IsAllowed);
        Assert.Equal(["g", "g"], _hook.Asked.Select(asked => asked.Find("spec", "group")![0]!.AsString()));
    }

    [Theory]
    [InlineData("Deny", AuthorizationDecision.Deny)]
    [InlineData("NoOpinion", AuthorizationDecision.Allow)]
    public async Task Silence_ends_as_the_failure_policy_says_and_is_not_remembered(string policy, AuthorizationDecision decision)
    {
        _hook.Code = StandInWebhook.Silence;
        var authorizer = Open($"timeout: 3s, subjectAccessReviewVersion: v1, failurePolicy: {policy}");
        var pending = AskAsync(authorizer, new("foe"));
        await _hook.NextAsync();
        _time.Advance(TimeSpan.FromSeconds(3));
        Assert.Equal(decision, (await pending).Decision);
        _hook.Code = 200;
        Assert.Equal(new(AuthorizationDecision.Deny, "not today"), await AskAsync(authorizer, new("foe")));
    }

    [Fact]
    public async Task A_false_condition_skips_the_webhook_and_a_broken_one_is_its_failure()
    {
        var authorizer = Open(Usual + Conditions + """[{expression: "request.extra['k'][0] == 'v'"}, {expression: "request.user != 'foe' && !has(request.resourceAttributes)"}]""");
        Assert.True((await AskAsync(authorizer, new("foe"))).IsAllowed);
        Assert.True(await AskAsync(authorizer, new("friend")) is { Decision: AuthorizationDecision.Deny, Error: not null });
        Assert.Empty(_hook.Asked);
        Assert.Equal("not today", (await AskAsync(authorizer, new("other", "", [], new Dictionary<string, IReadOnlyList<string>> { ["k"] = ["v"] }))).Reason);
    }

    [Fact]
    public async Task The_files_are_followed_and_what_is_wrong_or_missing_opens_nothing()
    {
        var authorizer = Open(Usual);
        Assert.Equal(AuthorizationDecision.Deny, await ThenAsync("foe", () => File.WriteAllText(_harness.PathOf("authorization.yaml"), "authorizers: [")));
        Assert.Equal(AuthorizationDecision.Allow, await ThenAsync("friend", () => { }));
        Assert.Equal(AuthorizationDecision.Deny, await ThenAsync("friend", () => File.Delete(_harness.PathOf("hook.conf"))));
        Assert.Equal(AuthorizationDecision.Allow, await ThenAsync("friend", () => _hook.WriteKubeconfig(_harness.PathOf("hook.conf"))));
        Assert.Equal(AuthorizationDecision.Allow, await ThenAsync("foe", () => File.Delete(_harness.PathOf("authorization.yaml"))));
        Assert.Equal(AuthorizationDecision.Deny, await ThenAsync("foe", () => Write(Usual)));

        async Task<AuthorizationDecision> ThenAsync(string user, Action change)
        {
            change();
            _time.Advance(TimeSpan.FromSeconds(1));
            return (await AskAsync(authorizer, new(user))).Decision;
        }
    }

    [Theory]
    [InlineData("timeout: 31s, subjectAccessReviewVersion: v1, failurePolicy: Deny", "", "authorizers[0].webhook.timeout: Invalid value")]
    [InlineData("timeout: 3s, subjectAccessReviewVersion: v1", "", "failurePolicy: Required value")]
    [InlineData(Usual + ", authorizedTTL: soon", "", "authorizedTTL: Invalid value")]
    [InlineData(Usual + ", matchCondition: []", "", "unknown field")]
    [InlineData(Usual + ", matchConditions: [{expression: 'true'}]", "", "matchConditionSubjectAccessReviewVersion: Required value")]
    [InlineData(Usual + Conditions + "[{expression: request.user}]", "", "must evaluate to bool")]
    [InlineData(Usual + Conditions + "[{expression: \"request.username == 'a'\"}]", "", "compilation failed")]
    [InlineData(Usual, "{type: RBAC, name: hook}", "Duplicate value")]
    [InlineData(Usual, "{type: RBAC, name: a}, {type: RBAC, name: b}", "authorizers[2].type: Duplicate value")]
    [InlineData(Usual, "{type: ABAC, name: a}", "Unsupported value")]
    [InlineData(Usual, "{type: Webhook, name: a}", "required when type=Webhook")]
    public void A_wrong_file_is_named_with_its_fault(string settings, string others, string why) =>
        Assert.Contains(why, Assert.Throws<ConfigurationException>(() => Open(settings, others)).Message, StringComparison.Ordinal);

    [Fact]
    public async Task A_webhook_that_hangs_holds_only_so_many_threads()
    {
        var (authorizer, question) = (Open(Usual), new AuthorizationAttributes { User = new("friend"), Verb = "get", Path = "/x" });
        _hook.Code = StandInWebhook.Silence;
        var held = Enumerable.Range(0, 32).Select(_ => AskOnAThread()).ToList();
        await Eventually.HoldsAsync(() => _hook.Asked.Count == held.Count, "all of them wait");

        Assert.Equal(AuthorizationDecision.Deny, (await AskOnAThread().WaitAsync(Eventually.Limit)).Decision);
        Assert.Equal(held.Count, _hook.Asked.Count);
        _time.Advance(TimeSpan.FromSeconds(30));
        await Task.WhenAll(held);
        _hook.Code = 200;
        Assert.True((await AskOnAThread()).IsAllowed);

        Task<Authorization> AskOnAThread() => Task.Factory.StartNew(() => authorizer.Authorize(question), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        await _hook.DisposeAsync();
        await _store.DisposeAsync();
    }

    private static StringContent Json(string json) => new(json, Encoding.UTF8, "application/json");

    private static Task<Authorization> AskAsync(ConfiguredAuthorizer authorizer, UserInfo user) => authorizer.AuthorizeAsync(new() { User = user, Verb = "get", Path = "/x" }, default).AsTask();

    private ConfiguredAuthorizer Open(string settings, string others = "{type: RBAC, name: rbac}") =>
        new(Write(settings, others), new UnionAuthorizer([]), new AllowAll(), new MetricsRegistry(), _time, NullLogger.Instance);

    private string Write(string settings, string others = "{type: Node, name: node}, {type: RBAC, name: rbac}")
    {
        _hook.WriteKubeconfig(_harness.PathOf("hook.conf"));
        File.WriteAllText(_harness.PathOf("authorization.yaml"), $$"""
            apiVersion: apiserver.config.k8s.io/v1
            kind: AuthorizationConfiguration
            authorizers: [{type: Webhook, name: hook, webhook: {connectionInfo: {type: KubeConfigFile, kubeConfigFile: hook.conf}, {{settings}} } }, {{others}}]
            """);
        return _harness.PathOf("authorization.yaml");
    }

    private sealed class AllowAll : IAuthorizer
    {
        public Authorization Authorize(AuthorizationAttributes attributes) => new(AuthorizationDecision.Allow);

        public UserRules RulesFor(UserInfo user, string @namespace) => new([], []);
    }
}
