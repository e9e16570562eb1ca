using System.Net;
using System.Security.Authentication;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Trireme.Client;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Tests.Upgrades;
using Trireme.Cluster.Upgrades;
using Trireme.Storage;

namespace Trireme.Cluster.Tests;

public sealed class ReadinessWaitTests
{
    private const string NotReady = "its API server is not ready";

    private static readonly TimeSpan s_timeout = ReadinessWait.CommandTimeout;

    private readonly InstantDelays _time = new();
    private readonly List<string> _said = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private ReadinessWait Wait => new(_time, _said.Add, s_timeout);

    private TimeSpan Elapsed => _time.GetUtcNow() - _time.Start;

    [Fact]
    public async Task An_upgrade_waits_for_a_briefly_unready_server_and_says_so_once()
    {
        var plan = await PlanAsync(() => Cluster(Elapsed.TotalSeconds < 20 ? NotReady : null));

        Assert.Equal((true, TimeSpan.FromSeconds(20)), (plan.IsPossible, Elapsed));
        Assert.Equal([$"Waiting: server-1: {NotReady}"], _said);
    }

    [Fact]
    public async Task A_server_that_stays_unready_is_refused_after_the_timeout_with_the_same_JSON_fields()
    {
        var plan = await PlanAsync(() => Cluster(NotReady));

        Assert.Equal((false, s_timeout), (plan.IsPossible, Elapsed));
        var checks = JsonSerializer.SerializeToElement(plan, UpgradePlanJson.Default.UpgradePlan).GetProperty("checks");
        var fields = checks.EnumerateArray().SelectMany(check => check.EnumerateObject()).Select(each => each.Name);
        Assert.Equal(["name", "result", "text"], fields.Distinct());
    }

    [Fact]
    public async Task A_permanent_refusal_is_immediate_even_beside_an_unready_server()
    {
        var plan = await PlanAsync(() => Cluster(NotReady) with { IsPaused = true });

        Assert.Equal((false, TimeSpan.Zero), (plan.IsPossible, Elapsed));
        Assert.Empty(_said);
    }

    [Fact]
    public async Task An_upgrade_in_progress_is_shown_without_waiting_for_the_server_that_it_restarts()
    {
        var order = new UpgradeOrder { Id = "1", Program = TestPrograms.Program(31) };

        await PlanAsync(() => Cluster(NotReady) with { Order = order });

        Assert.Equal(TimeSpan.Zero, Elapsed);
    }

    [Theory]
    [InlineData("unreachable", true)]
    [InlineData("overloaded", true)]
    [InlineData("no quorum", true)]
    [InlineData("election", true)]
    [InlineData("forbidden", false)]
    [InlineData("untrusted", false)]
    [InlineData("refused", false)]
    public async Task Only_outages_are_retried_and_the_error_is_kept(string cause, bool isRetried)
    {
        Exception error = cause switch
        {
            "unreachable" => new ApiUnavailableException(cause),
            "overloaded" => ApiException.From(HttpStatusCode.TooManyRequests, "busy"u8),
            "no quorum" => new StoreUnavailableException(cause),
            "election" => new MembershipException(cause, isTransient: true),
            "forbidden" => ApiException.From(HttpStatusCode.Forbidden, "no"u8),
            "untrusted" => new ApiUnavailableException(cause, new AuthenticationException()),
            _ => new MembershipException(cause, isTransient: false),
        };

        var thrown = await Record.ExceptionAsync(() => Wait.ReadAsync(_ => Task.FromException<int>(error), Token));

        Assert.Same(error, thrown);
        Assert.Equal(isRetried ? s_timeout : TimeSpan.Zero, Elapsed);
    }

    [Fact]
    public async Task An_interrupt_ends_the_wait()
    {
        using var interrupt = new CancellationTokenSource();
        var wait = new ReadinessWait(_time, _ => interrupt.Cancel(), s_timeout);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            wait.ReadAsync(_ => Task.FromResult(NotReady), reason => reason, interrupt.Token)
        );
    }

    private static UpgradeCircumstances Cluster(string? trouble) =>
        new()
        {
            Program = TestPrograms.Program(31),
            Machines = [new("server-1", true, new() { Node = TestPrograms.Program(30) }) { Trouble = trouble }],
            Members = [],
            Room = (new(1L << 40, 1L << 40, 0), 0),
            Now = DateTimeOffset.UnixEpoch,
        };

    private static UpgradePlan PlanOf(UpgradeCircumstances seen) =>
        new()
        {
            Program = seen.Program,
            Order = seen.Order,
            Checks = UpgradeChecks.Of(seen),
        };

    private Task<UpgradePlan> PlanAsync(Func<UpgradeCircumstances> observe) =>
        Wait.ReadAsync(_ => Task.FromResult(PlanOf(observe())), plan => plan.FindUnready(), Token);

    /// <summary>Advances by exactly each delay, so elapsed time does not depend on thread scheduling.</summary>
    private sealed class InstantDelays : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            Advance(dueTime);
            return timer;
        }
    }
}
