using Trireme.Ingress.Backends;
using static Trireme.Ingress.Tests.SimulatedService;

namespace Trireme.Ingress.Tests;

public sealed class OutlierDetectorTests
{
    [Theory]
    [InlineData("errors", 2, 60)]
    [InlineData("errors", 2, 600)]
    [InlineData("errors", 200, 30)]
    [InlineData("hangs", 2, 60)]
    [InlineData("hangs", 2, 600)]
    [InlineData("hangs", 200, 30)]
    [InlineData("slow", 2, 60)]
    [InlineData("slow", 200, 30)]
    [InlineData("partly", 2, 900)]
    [InlineData("partly", 200, 60)]
    [InlineData("flaps", 2, 600)]
    [InlineData("flaps", 200, 90)]
    public void Under_two_percent_fail_after_ten_seconds(string fault, int rate, int seconds)
    {
        foreach (var service in Services(rate))
        {
            var bad = service.Random.Next(3);
            var results = service.Run(seconds, rate, (replica, _) => replica == bad ? Faulty() : Good);

            Assert.InRange(results.Where(r => r.At >= 10).Average(r => r.IsGood ? 0 : 1), 0, 0.0199);
            Assert.Equal([service.Targets[bad]], service.Ejections.Select(e => e.Member.Target).Distinct());
            Assert.InRange(service.Ejections.Count(e => e.Change == ReplicaChange.Ejected), 1, 1 + (seconds / 300));

            Reply Faulty() =>
                fault switch
                {
                    "hangs" => Hang,
                    "slow" => new Reply(Outcome.Served, 3),
                    "partly" when service.Random.NextDouble() > 0.3 => Good,
                    "flaps" when service.Now % 40 > 20 => Good,
                    _ => Error,
                };
        }
    }

    [Theory]
    [InlineData(2, 2)]
    [InlineData(2, 3)]
    [InlineData(2, 4)]
    [InlineData(2, 6)]
    [InlineData(100, 3)]
    public void A_broken_path_or_a_long_poll_ejects_nobody_and_hides_no_fault(int rate, int period)
    {
        foreach (var broken in new[] { Error, Hang })
        {
            foreach (var service in Services(rate))
            {
                service.Run(40, rate, (_, path) => path == "/" ? Good : broken, PathOf);
                Assert.Empty(service.Ejections);

                service.Run(60, rate, (replica, path) => path == "/" && replica > 0 ? Good : broken, PathOf);
                Assert.Equal([service.Targets[0]], service.Ejections.Select(e => e.Member.Target).Distinct());
            }
        }

        string PathOf(int number) => number % period == 0 ? $"/broken/{number}" : "/";
    }

    [Theory]
    [InlineData(2)]
    [InlineData(100)]
    public void Failures_that_all_replicas_share_eject_nobody(int rate)
    {
        foreach (var service in Services(rate))
        {
            var sent = 0;
            service.Run(30, rate, (_, _) => sent++ % 3 == 0 ? Error : Good);
            service.Run(60, rate, (_, _) => service.Random.NextDouble() < 0.1 ? Error : Good);
            service.Run(60, rate, (_, _) => service.Now % 20 < 10 ? Hang : Good);
            service.Run(60, rate, (_, _) => new Reply(Outcome.Served, 4 * service.Random.NextDouble()));

            Assert.Empty(service.Ejections);
        }
    }

    [Theory]
    [InlineData(2, 2, 0.1)]
    [InlineData(2, 2, 0.3)]
    [InlineData(3, 2, 0.1)]
    [InlineData(2, 20, 0.1)]
    public void Occasional_slow_requests_eject_nobody_and_hide_no_hang(int replicas, int rate, double share)
    {
        foreach (var service in Services(rate, replicas))
        {
            service.Run(900, rate, (_, _) => Healthy());
            Assert.Empty(service.Ejections);

            var results = service.Run(300, rate, (replica, _) => replica == 0 ? Hang : Healthy());
            Assert.InRange(results.Where(r => r.At >= 10).Average(r => r.Replica == 0 ? 1 : 0), 0, 0.0199);

            Reply Healthy() => service.Random.NextDouble() < share ? new Reply(Outcome.Served, 3) : Good;
        }
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void One_client_that_polls_for_bursts_ejects_nobody(int replicas)
    {
        foreach (var burst in Enumerable.Range(2, 6))
        {
            foreach (var service in Services(2, replicas))
            {
                for (var message = 0; message < 120; message++)
                {
                    var reply = message % burst == 0 ? new Reply(Outcome.Served, 2 + service.Random.Next(20)) : Good;
                    service.Run(1, 1, (_, _) => reply);
                    service.AdvanceTo(service.Now + reply.Seconds + 0.01);
                }

                Assert.Empty(service.Ejections);
            }
        }
    }

    [Fact]
    public void A_slow_replica_is_ejected_after_a_time_in_which_all_were_slow()
    {
        var service = new SimulatedService(0);
        service.Run(10, 20, (_, _) => new Reply(Outcome.Served, 5));
        service.Run(15, 20, (_, _) => Good);

        service.Run(10, 20, (replica, _) => replica == 0 ? new Reply(Outcome.Served, 3) : Good);

        Assert.Equal(service.Targets[0], Assert.Single(service.Upstream.Outliers.Ejected).Target);
    }

    [Fact]
    public void One_very_slow_answer_hides_no_hang()
    {
        var service = new SimulatedService(0);
        service.Run(1, 1, (_, _) => new Reply(Outcome.Served, 30));
        service.AdvanceTo(service.Now + 31);
        service.Run(25, 2, (_, _) => Good);

        service.Run(20, 2, (replica, _) => replica == 0 ? Hang : Good);

        Assert.Equal(service.Targets[0], Assert.Single(service.Upstream.Outliers.Ejected).Target);
    }

    [Theory]
    [InlineData(2, 1, true)]
    [InlineData(2, 3, false)]
    [InlineData(60, 1, false)]
    public void Streams_that_break_early_eject_a_replica(int seconds, int brokenReplicas, bool isEjected)
    {
        var service = new SimulatedService(0);

        service.Run(90, 20, (replica, _) =>
            new(replica < brokenReplicas ? Outcome.Error : Outcome.Served, seconds, IsStreamed: true)
        );

        Assert.Equal(isEjected ? [service.Targets[0]] : [], service.Ejections.Select(e => e.Member.Target).Distinct());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Sessions_outlast_a_pause_of_their_replica_but_not_a_hang(bool answers)
    {
        var service = new SimulatedService(0);
        var (upstream, paused) = (service.Upstream, service.Targets[0]);
        service.Run(4, 20, (replica, _) => replica == 0 ? new(answers ? Outcome.Served : Outcome.Abandoned, 5) : Good);
        Assert.Single(upstream.Outliers.Ejected);
        Assert.Same(paused, upstream.Find(paused.Id));

        service.AdvanceTo(20);

        Assert.Equal(answers, upstream.Find(paused.Id) is not null);
    }

    [Fact]
    public void What_only_sessions_ask_for_counts_as_served()
    {
        var service = new SimulatedService(0);
        var (outliers, request) = (service.Upstream.Outliers, new Post("/dashboard") { IsPinned = true });
        outliers.Begin(request, service.Targets[0]);
        Assert.False(outliers.HasServed(request.Kind));

        outliers.End(request, Outcome.Served);

        Assert.True(outliers.HasServed(request.Kind));
    }

    [Fact]
    public void A_session_that_a_trial_began_keeps_its_replica()
    {
        var service = new SimulatedService(0);
        var ejected = service.Targets[0];
        service.Run(3, 20, (replica, _) => replica == 0 ? Error : Good);
        Assert.Null(service.Upstream.Find(ejected.Id));

        service.Run(8, 20, (_, _) => Good);

        Assert.Single(service.Upstream.Outliers.Ejected);
        Assert.Same(ejected, service.Upstream.Find(ejected.Id));
    }

    [Fact]
    public void Retries_that_fail_use_up_the_budget_and_new_requests_restore_it()
    {
        var service = new SimulatedService(0);
        var (outliers, retry) = (service.Upstream.Outliers, new Post("/") { Tries = 2 });
        for (var i = 0; i < 20; i++)
        {
            Assert.True(outliers.HasRetryBudget);
            outliers.Begin(retry, service.Targets[0]);
            outliers.End(retry, Outcome.Error);
        }

        Assert.False(outliers.HasRetryBudget);
        service.Run(1, 6, (_, _) => Good);
        Assert.True(outliers.HasRetryBudget);
    }

    [Fact]
    public void A_replica_that_fails_quickly_gets_no_more_than_its_share()
    {
        var results = new SimulatedService(0).Run(0.9, 1000, (replica, _) => replica == 0 ? Error : Good);

        Assert.InRange(results.Count(r => r.Replica == 0), 1, (results.Count / 3) + 2);
    }

    [Fact]
    public void The_others_share_the_load_evenly_until_the_replica_has_recovered()
    {
        var service = new SimulatedService(0);
        var results = service.Run(20, 20, (replica, _) => replica == 0 ? Error : Good);
        Assert.InRange(results.Count(r => r.Replica == 1) - results.Count(r => r.Replica == 2), -3, 3);

        service.Run(20, 20, (_, _) => Good);
        Assert.Empty(service.Upstream.Outliers.Ejected);
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    [InlineData(3, 1)]
    [InlineData(6, 3)]
    public void At_most_half_are_ejected(int replicas, int ejected)
    {
        var service = new SimulatedService(0, replicas);
        service.Run(30, 100, (replica, _) => replica == 1 ? Good : Error);

        Assert.Equal(ejected, service.Upstream.Outliers.Ejected.Length);
    }

    [Theory]
    [InlineData("siblings leave")]
    [InlineData("siblings fail")]
    [InlineData("new pod")]
    public void An_ejection_ends_when_its_grounds_do(string change)
    {
        var service = new SimulatedService(0);
        service.Run(12, 2, (replica, _) => replica == 0 ? Error : Good);
        service.Upstream.Set(service.Targets, []);
        Assert.Single(service.Upstream.Outliers.Ejected);

        service.Targets[0].Pod = change == "new pod" ? new() { Uid = "new" } : null;
        service.Upstream.Set(change == "siblings leave" ? service.Targets[..1] : service.Targets, []);
        service.Run(7, 2, (_, _) => change == "siblings fail" ? Error : Good);

        Assert.Empty(service.Upstream.Outliers.Ejected);
    }

    [Theory]
    [InlineData(30, "Ejected")]
    [InlineData(90, "Ejected Failing Recovered")]
    [InlineData(500, "Ejected Failing Failing Recovered")]
    public void Only_a_lasting_fault_is_reported_as_failing(int seconds, string changes)
    {
        var service = new SimulatedService(0);
        service.Run(seconds, 2, (replica, _) => replica == 0 ? Error : Good);
        service.Run(240, 2, (_, _) => Good);

        Assert.Equal(changes, string.Join(' ', service.Ejections.Select(e => e.Change)));
    }

    [Fact]
    public void A_server_that_gets_no_more_requests_ends_its_report()
    {
        var service = new SimulatedService(0);
        service.Run(90, 2, (replica, _) => replica == 0 ? Error : Good);
        service.AdvanceTo(service.Now + 110);
        Assert.Single(service.Upstream.Outliers.Ejected);

        service.AdvanceTo(service.Now + 140);

        Assert.Equal("Ejected Failing Recovered", string.Join(' ', service.Ejections.Select(e => e.Change)));
    }

    [Fact]
    public void Serving_and_reviewing_allocate_nothing()
    {
        var (upstream, request) = (new SimulatedService(0).Upstream, new Post("/orders/7"));
        Serve();
        var before = GC.GetAllocatedBytesForCurrentThread();
        Serve();

        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());

        void Serve()
        {
            var target = upstream.PickFor(request)!;
            upstream.Outliers.Begin(request, target);
            upstream.Outliers.Review();
            upstream.Outliers.ObserveAnswer(request);
            upstream.Outliers.End(request, Outcome.Served);
            upstream.Retries.TakeDue();
        }
    }

    // Chance matters most where requests are few.
    private static IEnumerable<SimulatedService> Services(int rate, int replicas = 3)
    {
        for (var seed = 0; seed < (rate < 10 ? 10 : 1); seed++)
        {
            var service = new SimulatedService(seed, replicas);
            service.Run(3, rate, (_, _) => Good);
            yield return service;
        }
    }
}
