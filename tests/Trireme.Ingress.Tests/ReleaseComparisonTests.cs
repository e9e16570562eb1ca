using Trireme.Ingress.Backends;

namespace Trireme.Ingress.Tests;

public sealed class ReleaseComparisonTests
{
    [Theory]
    [InlineData(0, 1, 20, true)]
    [InlineData(0, 0.2, 20, true)]
    [InlineData(0.05, 0.6, 20, true)]
    [InlineData(0, 1, 1, true)]
    [InlineData(0, 0.005, 100, false)]
    [InlineData(0.3, 0.3, 100, false)]
    [InlineData(0.05, 0.07, 100, false)]
    public void Only_a_clearly_worse_release_is_reported(double before, double after, int rate, bool isReported)
    {
        for (var seed = 0; seed < 5; seed++)
        {
            var service = Release(seed, "web-aaaaa");
            Serve(service, 60, rate, _ => before);
            Release(service, "web-bbbbb");

            var notice = Serve(service, isReported ? 30 : 300, rate, _ => after);

            Assert.Equal(isReported ? "web-bbbbb" : null, notice?.Pod.Name?[..9]);
        }
    }

    [Theory]
    [InlineData(0, 4)]
    [InlineData(320, 400)]
    public void Neither_a_slow_start_nor_a_later_outage_is_blamed_on_the_release(int from, int to)
    {
        var service = Release(1, "web-aaaaa");
        Serve(service, 30, 20, _ => 0);
        Release(service, "web-bbbbb");

        Assert.Null(Serve(service, 400, 20, second => second >= from && second < to ? 1 : 0));
    }

    [Theory]
    [InlineData(Outcome.Served, false)]
    [InlineData(Outcome.Abandoned, true)]
    public void A_late_answer_is_no_failure_but_a_missing_one_is(object outcome, bool isReported)
    {
        var service = Release(1, "web-aaaaa");
        Serve(service, 30, 20, _ => 0);
        Release(service, "web-bbbbb");

        Assert.Equal(isReported, Serve(service, 60, 20, _ => 0.3, new((Outcome)outcome, 3)) is not null);
    }

    [Fact]
    public void An_outage_that_also_hits_the_old_pods_is_not_blamed_on_the_release()
    {
        var service = Release(1, "web-aaaaa");
        Serve(service, 30, 20, _ => 0);
        service.Targets[0].Pod = new() { Name = "web-bbbbb-pod00", Uid = "new" };
        service.Upstream.Set(service.Targets, []);

        Assert.Null(Serve(service, 60, 20, _ => 1));
    }

    [Fact]
    public void A_release_that_keeps_failing_is_still_reported_after_a_long_node_failure()
    {
        var service = Release(1, "web-aaaaa");
        Serve(service, 30, 20, _ => 0);
        Release(service, "web-bbbbb");

        var reportedAt = Enumerable.Range(0, 600).Where(_ => Serve(service, 1, 5, _ => 1) is not null).ToList();

        Assert.InRange(reportedAt[^1], 560, 600);
        Assert.InRange(reportedAt.Count, 2, 25); // the event recorder drops further ones
    }

    [Fact]
    public void A_past_outage_does_not_add_to_a_few_later_failures()
    {
        var service = Release(1, "web-aaaaa");
        Serve(service, 30, 20, _ => 0);
        Release(service, "web-bbbbb");
        for (var second = 0; second < 60; second++)
        {
            Serve(service, 1, 1, _ => second < 19 ? 1 : 0);
        }

        Assert.Null(Serve(service, 3, 5, _ => 1));
    }

    private static SimulatedService Release(int seed, string replicaSet) =>
        Release(new SimulatedService(seed), replicaSet);

    // As with Recreate.
    private static SimulatedService Release(SimulatedService service, string replicaSet)
    {
        service.Upstream.Set([], []);
        foreach (var (index, target) in service.Targets.Index())
        {
            target.Pod = new() { Name = $"{replicaSet}-pod0{index}", Uid = $"{replicaSet}{index}" };
        }

        service.Upstream.Set(service.Targets, []);
        return service;
    }

    private static ReleaseNotice? Serve(
        SimulatedService service,
        int seconds,
        int rate,
        Func<int, double> failureRate,
        SimulatedService.Reply? failure = null
    )
    {
        ReleaseNotice? notice = null;
        for (var (second, start) = (0, service.Now); second < seconds; second++)
        {
            service.Run(1, rate, (_, _) =>
                service.Random.NextDouble() < failureRate(second)
                    ? failure ?? SimulatedService.Error
                    : SimulatedService.Good
            );
            service.AdvanceTo(start + second + 1);
            notice ??= service.Upstream.Outliers.ReviewReleases();
        }

        return notice;
    }
}
