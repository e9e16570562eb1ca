using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.ApiServer.Authn;
using Trireme.ApiServer.Authz;
using Trireme.ApiServer.Bootstrap;
using Trireme.ApiServer.FlowControl;
using Trireme.ApiServer.Pipeline;
using Trireme.ApiServer.Requests;
using Trireme.Component.Metrics;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.FlowControl;

public sealed class FlowControlStageTests
{
    [Fact]
    public async Task A_watch_whose_client_does_not_read_gives_its_slot_back_after_a_minute()
    {
        var time = new FakeTimeProvider();
        var policy = BootstrapPolicy.Embedded;
        using var flows = new FlowController(600, policy.FlowSchemas, policy.PriorityLevels, null, NullLogger<FlowController>.Instance);
        var stuck = new TaskCompletionSource();
        var stage = new FlowControlStage(flows, new MetricsRegistry(), time, (_, _) => stuck.Task);
        var context = new RequestContext
        {
            Info = new RequestInfo { IsResourceRequest = true, Path = "", Verb = "watch", Version = "v1", Resource = "pods" },
            User = new UserInfo("mallory", UserInfo.AllAuthenticated),
            Authorizer = new UnionAuthorizer([]),
            Draining = CancellationToken.None,
            AuditId = "",
        };
        var level = flows.Classify(context.Info, context.User).Level;

        var watch = stage.InvokeAsync(new DefaultHttpContext(), context);
        Assert.Equal(1, level.Running);
        time.Advance(DeadlineStage.Longest);
        Assert.Equal(0, level.Running);

        stuck.SetResult();
        await watch;
        Assert.Equal(0, level.Running);
    }

    [Fact]
    public async Task Questions_about_impersonation_wait_for_a_slot_of_the_real_user()
    {
        var policy = BootstrapPolicy.Embedded;
        using var flows = new FlowController(40, policy.FlowSchemas, policy.PriorityLevels, null, NullLogger<FlowController>.Instance);
        var (slow, mallory) = (new SlowAuthorizer(), new UserInfo("mallory", UserInfo.AllAuthenticated));
        var flowControl = new FlowControlStage(flows, new MetricsRegistry(), new FakeTimeProvider(), (_, _) => Task.CompletedTask);
        var stage = new ImpersonationStage(slow, flowControl.HoldAsync, flowControl.InvokeAsync);
        var info = new RequestInfo { IsResourceRequest = true, Path = "", Verb = "get", Version = "v1", Resource = "pods" };
        var level = flows.Classify(info, mallory).Level;

        var requests = Enumerable.Range(0, 100).Select(i => stage.InvokeAsync(
            new DefaultHttpContext { Request = { Headers = { ["Impersonate-User"] = $"u{i}" } } },
            new RequestContext { Info = info, User = mallory, Authorizer = slow, Draining = CancellationToken.None, AuditId = "" })).ToList();

        Assert.InRange(slow.Asked, 1, 40);
        Assert.Equal(slow.Asked, level.Running);
        slow.Answer.SetResult(Authorization.NoOpinion());
        await Assert.ThrowsAsync<ApiStatusException>(() => Task.WhenAll(requests));
        Assert.Equal(0, level.Running);
    }

    [Theory]
    [InlineData("", "system:authenticated", 2)]
    [InlineData("events.k8s.io", "system:nodes", 2)]
    [InlineData("", "system:masters", 4)]
    public async Task Of_a_flood_of_events_few_run_at_once_and_other_writes_of_the_same_user_do_not_wait(string group, string userGroup, int atOnce)
    {
        using var server = new StuckServer(userGroup);

        var events = Enumerable.Range(0, 200).Select(_ => server.SendAsync("create", group, "events")).ToList();
        Assert.Equal(atOnce, server.Begun);
        var pod = server.SendAsync("create", "", "pods");
        Assert.Equal(atOnce + 1, server.Begun);

        server.Store.SetResult();
        await Task.WhenAll([pod, .. events]);
    }

    [Fact]
    public async Task Events_whose_bodies_do_not_come_keep_others_waiting_for_a_second_only()
    {
        using var server = new StuckServer("system:masters");
        var events = Enumerable.Range(0, 5).Select(_ => server.SendAsync("create", "", "events")).ToList();
        Assert.Equal(4, server.Begun);

        server.Time.Advance(TimeSpan.FromSeconds(1));

        await Eventually.HoldsAsync(() => server.Begun == 5, "the fifth runs");
        server.Store.SetResult();
        await Task.WhenAll(events);
    }

    [Fact]
    public async Task A_slot_for_events_that_is_held_for_a_question_about_impersonation_is_given_back_after_a_second()
    {
        using var server = new StuckServer("system:masters");
        var held = Enumerable.Range(0, 5).Select(_ => server.HoldAsync("create", "", "events")).ToList();
        Assert.False(held[^1].IsCompleted);

        server.Time.Advance(TimeSpan.FromSeconds(1));

        await Eventually.HoldsAsync(() => held[^1].IsCompletedSuccessfully, "the fifth has a slot");
    }

    [Fact]
    public async Task An_operator_that_has_used_up_its_slots_still_renews_its_Lease()
    {
        using var server = new StuckServer("system:serviceaccounts");
        var work = Enumerable.Range(0, 200).Select(_ => server.SendAsync("update", "apps", "deployments")).ToList();
        await Eventually.HoldsAsync(() => server.Begun == server.SlotsInUse, "all that have a slot have begun");
        var begun = server.Begun;
        Assert.InRange(begun, 1, 199);

        work.AddRange([server.SendAsync("get", "coordination.k8s.io", "leases"), server.SendAsync("update", "coordination.k8s.io", "leases")]);
        Assert.Equal(begun + 2, server.Begun);

        server.Store.SetResult();
        await Task.WhenAll(work);
    }

    [Fact]
    public async Task A_flood_beyond_the_queue_gets_429_and_leaves_no_slot_taken()
    {
        using var server = new StuckServer("system:serviceaccounts");
        var requests = Enumerable.Range(0, 1000).Select(_ => new DefaultHttpContext()).ToList();
        var work = requests.ConvertAll(http => server.SendAsync("create", "", "pods", http));

        await work[^1];
        Assert.Equal((429, "1"), (requests[^1].Response.StatusCode, requests[^1].Response.Headers.RetryAfter.ToString()));

        server.Store.SetResult();
        await Task.WhenAll(work);
        Assert.Equal(requests.Count(http => http.Response.StatusCode != 429), server.Begun);
        Assert.Equal(0, server.SlotsInUse);
    }

    /// <summary>Flow control as every cluster begins with it, before a store that answers when the test says so.</summary>
    private sealed class StuckServer : IDisposable
    {
        private readonly FlowController _flows = new(600, BootstrapPolicy.Embedded.FlowSchemas, BootstrapPolicy.Embedded.PriorityLevels, null, NullLogger<FlowController>.Instance);
        private readonly FlowControlStage _stage;
        private readonly UserInfo _user;
        private int _begun;

        public StuckServer(string userGroup)
        {
            _user = new UserInfo("somebody", userGroup, UserInfo.AllAuthenticated);
            _stage = new FlowControlStage(_flows, new MetricsRegistry(), Time, (_, _) =>
            {
                Interlocked.Increment(ref _begun);
                return Store.Task;
            });
        }

        public FakeTimeProvider Time { get; } = new();

        public TaskCompletionSource Store { get; } = new();

        public int Begun => _begun;

        public int SlotsInUse => _flows.Levels.Sum(level => level.Running);

        public Task SendAsync(string verb, string group, string resource, HttpContext? http = null) => _stage.InvokeAsync(http ?? new DefaultHttpContext(), Context(verb, group, resource));

        public Task<Action> HoldAsync(string verb, string group, string resource) => _stage.HoldAsync(new DefaultHttpContext(), Context(verb, group, resource)).AsTask();

        public void Dispose() => _flows.Dispose();

        private RequestContext Context(string verb, string group, string resource) => new()
        {
            Info = new RequestInfo { IsResourceRequest = true, Path = "", Verb = verb, Group = group, Version = "v1", Resource = resource, Namespace = "shop" },
            User = _user,
            Authorizer = new UnionAuthorizer([]),
            Draining = CancellationToken.None,
            AuditId = "",
        };
    }

    private sealed class SlowAuthorizer : IAuthorizer
    {
        private int _asked;

        public int Asked => _asked;

        public TaskCompletionSource<Authorization> Answer { get; } = new();

        public Authorization Authorize(AuthorizationAttributes attributes) => throw new InvalidOperationException();

        public ValueTask<Authorization> AuthorizeAsync(AuthorizationAttributes attributes, CancellationToken cancellationToken)
        {
            Interlocked.Increment(ref _asked);
            return new(Answer.Task);
        }

        public UserRules RulesFor(UserInfo user, string @namespace) => new([], []);
    }
}
