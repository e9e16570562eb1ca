using Trireme.Controllers.NodeLifecycle;

namespace Trireme.Controllers.Tests.NodeLifecycle;

public sealed class FailureEvidenceTests
{
    [Theory]
    [InlineData(3, 1, 0)]
    [InlineData(3, 1, 5)]
    [InlineData(4, 2, 0)]
    [InlineData(50, 17, 0)]
    [InlineData(50, 17, 5)]
    public void Failed_nodes_are_confirmed_also_through_an_election(int nodes, int failed, int electionSeconds)
    {
        for (var seed = 0; seed < 20; seed++)
        {
            var cluster = new Timeline(nodes, seed);
            cluster.Run(electionSeconds, silent: nodes);
            cluster.Report(failed, reporters: 2);
            cluster.Run(11 - electionSeconds, silent: failed);

            Assert.Equal(Enumerable.Range(0, failed), cluster.Confirmed.Order());
        }
    }

    [Theory]
    [InlineData(3, 0, true, false)]
    [InlineData(3, 1, false, false)]
    [InlineData(3, 1, true, false)]
    [InlineData(2, 1, false, false)]
    [InlineData(2, 1, true, true)]
    public void One_reporter_suffices_only_as_a_server_of_two_nodes(int nodes, int reporters, bool isServer, bool fails)
    {
        var cluster = new Timeline(nodes);
        cluster.Report(1, reporters, isServer);
        cluster.Run(60, silent: 1);

        Assert.Equal(fails, cluster.Confirmed.Contains(0));
    }

    [Theory]
    [InlineData("small", true, true)]
    [InlineData("small", false, false)]
    [InlineData("large", true, false)]
    [InlineData(null, true, false)]
    public void A_server_alone_on_its_side_fails_the_larger_side_over(string? side, bool isServer, bool fails)
    {
        var cluster = new Timeline(4);
        string[] large = ["0", "1", "2"];
        Array.ForEach(large, node => cluster.Evidence.Observe(node, node == "0", [], cluster.Now, "large"));
        cluster.Evidence.Observe("3", isServer, large, cluster.Now, side);
        cluster.Run(60, silent: 3);

        Assert.Equal(fails ? 3 : 0, cluster.Confirmed.Count);
    }

    [Fact]
    public void The_report_of_a_silent_node_does_not_count()
    {
        var cluster = new Timeline(5);
        cluster.Evidence.Observe("1", isServer: true, ["0"], cluster.Now);
        cluster.Report(1, reporters: 1);
        cluster.Run(60, silent: 2);

        Assert.Empty(cluster.Confirmed);
    }

    [Fact]
    public void Reports_against_a_node_that_keeps_renewing_do_not_count_when_its_kubelet_stops()
    {
        var cluster = new Timeline(3);
        cluster.Report(1, reporters: 2);
        cluster.Run(90, silent: 0);
        cluster.Run(60, silent: 1);

        Assert.Empty(cluster.Confirmed);
    }

    [Fact]
    public void A_node_that_reconnects_late_from_an_interruption_of_any_length_has_not_failed()
    {
        for (var seed = 0; seed < 400; seed++)
        {
            var cluster = new Timeline(3, seed);
            cluster.Report(1, reporters: 2);
            cluster.Run(seed % 20, silent: 3);
            cluster.Run(2, silent: 1);
            cluster.Run(10, silent: 0);

            Assert.True(cluster.Confirmed.Count == 0, $"seed {seed}");
        }
    }

    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void After_most_nodes_were_silent_a_node_must_return_before_it_can_fail(int silent)
    {
        var cluster = new Timeline(7);
        cluster.Report(4, reporters: 3);
        cluster.Run(30, silent);

        // A renewal from before the outage, delivered late.
        cluster.Evidence.Heartbeat("0", cluster.Now);
        cluster.Run(120, silent: 1);
        Assert.Empty(cluster.Confirmed);

        cluster.Run(5, silent: 0);
        cluster.Run(11, silent: 1);
        Assert.Equal([0], cluster.Confirmed);
    }

    [Fact]
    public void A_node_that_was_never_heard_may_still_be_booting()
    {
        var cluster = new Timeline(3, warmUpSeconds: 0);
        cluster.Report(1, reporters: 2);
        cluster.Run(120, silent: 1);

        Assert.Empty(cluster.Confirmed);
    }

    [Theory]
    [InlineData("heartbeat")]
    [InlineData("report withdrawn")]
    [InlineData("reporter deleted")]
    public void A_verdict_ends_with_its_evidence(string change)
    {
        var cluster = new Timeline(3);
        cluster.Report(1, reporters: 2);
        cluster.Run(120, silent: 1);
        Assert.Equal(["1", "2"], cluster.Evidence.Judge("0", cluster.Now)!.Reporters);

        Action apply = change switch
        {
            "heartbeat" => () => cluster.Evidence.Heartbeat("0", cluster.Now),
            "report withdrawn" => () => cluster.Report(0, reporters: 1),
            _ => () => cluster.Evidence.Remove("2"),
        };
        apply();

        Assert.Null(cluster.Evidence.Judge("0", cluster.Now));
    }

    /// <summary>Kubelets that renew every 4 s and retry until they succeed. The first fail, the last report.</summary>
    private sealed class Timeline
    {
        private readonly TimeSpan[] _due;

        public Timeline(int nodes, int seed = 0, int warmUpSeconds = 12)
        {
            var random = new Random(seed);
            _due = [.. Enumerable.Range(0, nodes).Select(_ => TimeSpan.FromMilliseconds(random.Next(4000)))];
            Report(0, reporters: nodes);
            Run(warmUpSeconds, silent: 0);
        }

        public FailureEvidence Evidence { get; } = new();

        public TimeSpan Now { get; private set; }

        public HashSet<int> Confirmed { get; } = [];

        public void Report(int unreachable, int reporters, bool isServer = false)
        {
            string[] names = [.. Enumerable.Range(0, unreachable).Select(node => $"{node}")];
            for (var node = _due.Length - reporters; node < _due.Length; node++)
            {
                Evidence.Observe($"{node}", isServer, names, Now);
            }
        }

        public void Run(int seconds, int silent)
        {
            for (var step = 0; step < seconds * 4; step++)
            {
                Now += TimeSpan.FromMilliseconds(250);
                var all = Enumerable.Range(0, _due.Length);
                foreach (var node in all.Skip(silent).Where(node => _due[node] <= Now))
                {
                    Evidence.Heartbeat($"{node}", Now);
                    _due[node] = Now + TimeSpan.FromSeconds(4);
                }

                Confirmed.UnionWith(all.Where(node => Evidence.Confirm($"{node}", Now) is not null));
            }
        }
    }
}
