using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client.Configuration;
using Trireme.Client.LeaderElection;
using Trireme.Client.Tests.Transport;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Client.Tests.LeaderElection;

public sealed class LeaderElectorTests : IAsyncDisposable
{
    private readonly Clock _time = new();
    private readonly List<Runner> _candidates = [];
    private readonly TestApi _api;
    private int _leading;
    private int _mostLeading;

    public LeaderElectorTests() => _api = new TestApi(_time);

    [Fact]
    public async Task One_of_several_candidates_leads_and_the_lease_says_who()
    {
        await using var a = Candidate("a");
        await using var b = Candidate("b");
        await UntilAsync(() => a.Elector.IsLeader || b.Elector.IsLeader);
        await PassAsync(TimeSpan.FromSeconds(30));

        Assert.Equal(1, _mostLeading);
        var lease = _api.Peek<Lease>("kube-system", "test")!;
        Assert.Equal(a.Elector.IsLeader ? "a" : "b", lease.Spec!.HolderIdentity);
        Assert.Equal(4, lease.Spec.LeaseDurationSeconds);
        Assert.Equal(0, lease.Spec.LeaseTransitions);
    }

    [Fact]
    public async Task A_leader_that_stops_hands_over_at_once()
    {
        var a = Candidate("a");
        await UntilAsync(() => a.Elector.IsLeader);
        await using var b = Candidate("b");
        await PassAsync(TimeSpan.FromSeconds(2));

        await a.DisposeAsync();
        await Eventually.HoldsAsync(() => b.Elector.IsLeader, "the standby leads while the clock stands still");

        Assert.Equal("", b.Elector.Previous!.HolderIdentity ?? "");
        Assert.Equal(1, _api.Peek<Lease>("kube-system", "test")!.Spec!.LeaseTransitions > 0 ? 1 : 0);
    }

    [Fact]
    public async Task A_standby_reads_nothing_while_the_leader_renews_and_succeeds_it_when_the_lease_ends()
    {
        await using var b = await StandbyAsync();
        await Eventually.HoldsAsync(() => _api.Requests.Any(r => r.Verb == "watch"), "the standby watches");
        _api.ClearRequests();
        for (var i = 0; i < 10; i++)
        {
            await PassAsync(TimeSpan.FromSeconds(1));
            _api.Seed(Held($"other-{i}", _time.GetUtcNow()));
            await Eventually.HoldsAsync(() => b.Elector.Holder == $"other-{i}", "the standby sees the renewal");
        }

        Assert.Empty(_api.Requests);
        var died = _time.GetUtcNow();
        await UntilAsync(() => b.Elector.IsLeader);
        Assert.InRange((_time.GetUtcNow() - died).TotalSeconds, 4, 4.1);
    }

    [Fact]
    public async Task A_standby_that_may_not_watch_asks_once_and_polls()
    {
        _api.Intercept = call => call.Verb == "watch" ? ApiException.From(HttpStatusCode.Forbidden, []) : null;
        await using var b = await StandbyAsync();
        for (var i = 0; i < 10; i++)
        {
            _api.Seed(Held("other", _time.GetUtcNow()));
            await PassAsync(TimeSpan.FromSeconds(1));
        }

        Assert.False(b.Elector.IsLeader);
        Assert.Single(_api.Requests, r => r.Verb == "watch");
        await UntilAsync(() => b.Elector.IsLeader);
    }

    [Fact]
    public async Task A_leader_that_dies_is_succeeded_within_five_seconds()
    {
        _api.Seed(Held("dead", _time.GetUtcNow()));
        var died = _time.GetUtcNow();
        await using var b = Candidate("b");

        await UntilAsync(() => b.Elector.IsLeader);

        Assert.InRange((_time.GetUtcNow() - died).TotalSeconds, 4, 5);
    }

    [Fact]
    public async Task Clocks_of_other_machines_play_no_part()
    {
        // Renewed 'long ago' by a clock that is behind: it must still be given its whole duration.
        _api.Seed(Held("behind", _time.GetUtcNow().AddHours(-3)));
        await using var b = Candidate("b");
        await PassAsync(TimeSpan.FromSeconds(3.5));

        Assert.False(b.Elector.IsLeader);
        await UntilAsync(() => b.Elector.IsLeader);
    }

    [Fact]
    public async Task A_leader_that_cannot_renew_steps_down_before_its_lease_ends_and_campaigns_again()
    {
        await using var a = Candidate("a");
        await UntilAsync(() => a.Elector.IsLeader);
        await PassAsync(TimeSpan.FromSeconds(2));

        _api.Unreachable = true;
        var cut = _time.GetUtcNow();
        await UntilAsync(() => Volatile.Read(ref _leading) == 0);
        Assert.InRange((_time.GetUtcNow() - cut).TotalSeconds, 0.9, 4);

        _api.Unreachable = false;
        await UntilAsync(() => a.Elector.IsLeader);
        Assert.Equal(2, a.Terms);
    }

    [Fact]
    public async Task A_lease_that_another_has_taken_ends_the_term()
    {
        await using var a = Candidate("a");
        await UntilAsync(() => a.Elector.IsLeader);
        _api.Seed(Held("usurper", _time.GetUtcNow()));

        await UntilAsync(() => !a.Elector.IsLeader && Volatile.Read(ref _leading) == 0);
    }

    [Fact]
    public async Task A_term_names_the_lease_as_it_was_taken_and_stands_after_it_is_lost_so_that_late_writes_can_be_refused()
    {
        _api.Seed(Held("dead", _time.GetUtcNow()));
        await using var a = Candidate("a");
        Assert.Null(a.Elector.Term);
        await UntilAsync(() => a.Elector.IsLeader);
        var term = a.Elector.Term;
        _api.Seed(Held("usurper", _time.GetUtcNow()));
        await UntilAsync(() => !a.Elector.IsLeader);

        Assert.Equal(new LeaseTerm("kube-system", "test", 1, "a"), term);
        Assert.Equal(term, a.Elector.Term);
    }

    [Fact]
    public async Task Work_that_fails_gives_the_lease_free_and_is_tried_again()
    {
        await using var a = Candidate("a", fail: true);

        await UntilAsync(() => a.Terms >= 2);
    }

    [Fact]
    public async Task A_server_that_hangs_costs_a_renewal_and_not_the_leadership()
    {
        var lease = Held("nobody", _time.GetUtcNow());
        lease.Spec!.HolderIdentity = "";
        lease.Metadata.ResourceVersion = "1";
        var (version, stuck) = (1, "");
        await using var server = await TestServer.StartAsync(async http =>
        {
            if (http.Connection.Id == Volatile.Read(ref stuck))
            {
                await Task.Delay(Timeout.Infinite, http.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                return;
            }

            if (http.Request.Method == "PUT")
            {
                using var body = new MemoryStream();
                await http.Request.Body.CopyToAsync(body);
                lease = ModelJson.Read<Lease>(body.ToArray());
                lease.Metadata.ResourceVersion = $"{Interlocked.Increment(ref version)}";

                // Renewed twice over this connection, which from now on is silent.
                if (version == 3)
                {
                    Volatile.Write(ref stuck, http.Connection.Id);
                }
            }

            await http.Response.Body.WriteAsync(ModelJson.ToUtf8(lease));
        });
        using var client = ApiClient.Create(new ApiClientOptions { Servers = [server.Url] }, NullLoggerFactory.Instance, TimeProvider.System, "test");
        using var stop = new CancellationTokenSource();
        var terms = 0;

        // The try that hangs takes a third of the deadline; the rest is for a busy machine.
        var options = new LeaderElectionOptions
        {
            Name = "test",
            Identity = "a",
            LeaseDuration = TimeSpan.FromSeconds(15),
            RenewDeadline = TimeSpan.FromSeconds(12),
            RetryPeriod = TimeSpan.FromMilliseconds(100),
        };
        var elector = new LeaderElector(client, options, NullLogger.Instance, TimeProvider.System);
        var running = elector.RunAsync(
            async token =>
            {
                terms++;
                await Task.Delay(Timeout.Infinite, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            },
            stop.Token);

        await Eventually.HoldsAsync(() => Volatile.Read(ref version) >= 5, "renewals go on over another connection");
        Assert.Equal(1, terms);
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task Of_mixed_versions_the_oldest_leads_for_as_long_as_it_is_there()
    {
        await using var newer = Candidate("newer", minor: 10);
        await UntilAsync(() => newer.Elector.IsLeader);
        await using (var older = Candidate("older", minor: 9))
        {
            await UntilAsync(() => older.Elector.IsLeader);
            await PassAsync(TimeSpan.FromSeconds(10));
            Assert.Equal((true, 1), (older.Elector.IsLeader, older.Terms));
        }

        await UntilAsync(() => newer.Elector.IsLeader);
        Assert.Equal(1, _mostLeading);
    }

    [Fact]
    public async Task A_lease_that_is_kept_for_somebody_who_has_died_is_taken_and_then_held()
    {
        var kept = Held("", _time.GetUtcNow());
        kept.Metadata.Annotations = new() { ["trireme.dev/preferred-holder"] = "dead" };
        await _api.CreateAsync(kept, TestContext.Current.CancellationToken);
        await using var a = Candidate("a");
        await UntilAsync(() => a.Elector.IsLeader);
        await PassAsync(TimeSpan.FromSeconds(10));
        Assert.Equal((true, 1), (a.Elector.IsLeader, a.Terms));
    }

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    private static Lease Held(string holder, DateTimeOffset renewed) => new()
    {
        Metadata = new ObjectMeta { Namespace = "kube-system", Name = "test" },
        Spec = new LeaseSpec { HolderIdentity = holder, LeaseDurationSeconds = 4, RenewTime = renewed, AcquireTime = renewed, LeaseTransitions = 0 },
    };

    private Runner Candidate(string identity, bool fail = false, int minor = 1) => new(this, identity, fail, minor);

    private async Task<Runner> StandbyAsync()
    {
        _api.Seed(Held("first", _time.GetUtcNow()));
        var standby = Candidate("b");
        await PassAsync(TimeSpan.FromSeconds(1));
        _api.Seed(Held("other", _time.GetUtcNow()));
        await UntilAsync(() => standby.Elector.Holder == "other");
        return standby;
    }

    private Task PassAsync(TimeSpan duration)
    {
        var end = _time.GetUtcNow() + duration;
        return UntilAsync(() => _time.GetUtcNow() >= end);
    }

    // Time goes on only while all candidates wait for it: on a busy machine they lose no lease, and are not late.
    private async Task UntilAsync(Func<bool> holds)
    {
        for (var i = 0; i < 10_000; i++)
        {
            await Eventually.HoldsAsync(
                () => _time.Pauses == _candidates.Count && Volatile.Read(ref _leading) == _candidates.Count(c => c.Elector.IsLeader), "all candidates pause");
            if (holds())
            {
                return;
            }

            _time.Advance(TimeSpan.FromMilliseconds(20));
        }

        Assert.Fail("Did not come to hold");
    }

    private sealed class Clock() : FakeTimeProvider(new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero))
    {
        private readonly ConcurrentQueue<Task> _pauses = [];

        /// <summary>How many wait for it now.</summary>
        public int Pauses => _pauses.Count(pause => !pause.IsCompleted);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);

            // The timer of a delay has its task for a state; that of a timeout has not.
            if (state is Task pause)
            {
                _pauses.Enqueue(pause);
            }

            return timer;
        }
    }

    private sealed class Runner : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly List<Runner> _candidates;
        private readonly Task _running;

        public Runner(LeaderElectorTests test, string identity, bool fail, int minor)
        {
            _candidates = test._candidates;
            _candidates.Add(this);
            var options = new LeaderElectionOptions { Name = "test", Identity = identity, Version = new Version(0, minor) };
            Elector = new LeaderElector(test._api, options, NullLogger.Instance, test._time);
            _running = Elector.RunAsync(
                async token =>
                {
                    Terms++;
                    if (fail)
                    {
                        throw new InvalidOperationException("no luck");
                    }

                    test._mostLeading = Math.Max(test._mostLeading, Interlocked.Increment(ref test._leading));
                    await Task.Delay(Timeout.Infinite, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    Interlocked.Decrement(ref test._leading);
                },
                _stop.Token);
        }

        public LeaderElector Elector { get; }

        public int Terms { get; private set; }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await _running;
            _candidates.Remove(this);
            _stop.Dispose();
        }
    }
}
