using Microsoft.Extensions.Time.Testing;
using Trireme.Ingress.Backends;

namespace Trireme.Ingress.Tests;

public sealed class RetryCountsTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void An_hour_of_retries_takes_few_notices_that_add_up()
    {
        var (counts, target) = (new RetryCounts(_time), new SimulatedService(0).Targets[0]);
        List<long> reported = [];
        for (var second = 0; second < 4 * 3600; second++)
        {
            if (second < 3600)
            {
                counts.Add(target, RetryCause.Timeout);
            }

            _time.Advance(TimeSpan.FromSeconds(1));
            if (counts.TakeDue() is { } notice)
            {
                reported.Add(notice.Counts[RetryCause.Timeout]);
            }
        }

        Assert.Equal([2, 60, 120, 240, 480, 900, 900, 898], reported);
    }

    [Fact]
    public void Replicas_are_limited_in_number_and_forgotten_when_quiet()
    {
        var counts = new RetryCounts(_time);
        for (var round = 0; round < 2; round++)
        {
            Array.ForEach(new SimulatedService(0, 300).Targets, target => counts.Add(target, RetryCause.Timeout));
            _time.Advance(TimeSpan.FromSeconds(2));
            Assert.Equal(RetryCounts.MaxReplicas, Enumerable.Range(0, 300).Count(_ => counts.TakeDue() is not null));

            _time.Advance(TimeSpan.FromMinutes(15));
            Assert.Null(counts.TakeDue());
        }
    }
}
