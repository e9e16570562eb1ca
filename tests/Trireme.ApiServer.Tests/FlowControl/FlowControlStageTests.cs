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
