using Trireme.Bench.Failover;

namespace Trireme.Repository.Tests;

/// <summary>bench/failover holds the times that the manual promises, and prints the rows that the pages have.</summary>
public class FailoverLimitsTests
{
    private static readonly Result s_atTheLimits = new(new Scenario(Fault.Hang, Target.Zone), 2, 15, 30, 20, 180);

    [Fact]
    public void The_limits_are_the_promised_times()
    {
        var promised = File.ReadLines(Path.Combine(Checkout.Root, "docs/concepts/failover.md"))
            .SkipWhile(line => !line.Contains("| Within |", StringComparison.Ordinal))
            .Skip(2)
            .TakeWhile(line => line.Length > 0)
            .Select(line => line.Split(" | ")[1]);
        string[] limits =
        [
            $"{FailoverLimits.Connections} s",
            $"{FailoverLimits.StatelessPod} s",
            $"{FailoverLimits.PodWithVolumes} s",
            $"{FailoverLimits.FencedPod} s",
            $"{FailoverLimits.Spread / 60} min",
        ];

        Assert.Equal(limits, promised);
    }

    [Fact]
    public void One_time_over_its_limit_in_one_run_is_a_miss()
    {
        Result[] slow =
        [
            s_atTheLimits with
            {
                Connections = 2.1,
            },
            s_atTheLimits with
            {
                Deployment = 15.1,
            },
            s_atTheLimits with
            {
                StatefulSet = 30.1,
            },
            s_atTheLimits with
            {
                WithoutRegistry = 20.1,
            },
            s_atTheLimits with
            {
                Spread = 180.1,
            },
            s_atTheLimits with
            {
                Deployment = double.PositiveInfinity,
            },
        ];

        Assert.Empty(FailoverLimits.Misses([s_atTheLimits]));
        Assert.All(slow, run => Assert.Single(FailoverLimits.Misses([s_atTheLimits, run, s_atTheLimits])));
    }

    [Fact]
    public void The_printed_rows_have_their_places_in_the_pages()
    {
        var page = File.ReadAllLines(Path.Combine(Checkout.Root, "docs/test-results/failover-times.md"));
        var scenarios = Enum.GetValues<Fault>()
            .SelectMany(_ => Enum.GetValues<Target>(), (fault, target) => new Scenario(fault, target));

        Assert.All(scenarios, scenario =>
        {
            var cells = ResultTable.Row([s_atTheLimits with { Scenario = scenario }]).Split(" | ");
            var row = page.First(line => line.StartsWith($"{cells[0]} |", StringComparison.Ordinal));

            // The page adds the build.
            Assert.Equal(cells.Length + 1, row.Split(" | ").Length);
        });
        Assert.Equal(
            $"| {SystemCatalogTests.ReadmeRow("failover-times")} | Median 13.0 s and worst 15.0 s in 2 runs |",
            ResultTable.Headline([s_atTheLimits, s_atTheLimits with { Deployment = 11 }])
        );
    }
}
