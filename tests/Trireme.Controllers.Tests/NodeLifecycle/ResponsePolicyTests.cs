using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.NodeLifecycle;

namespace Trireme.Controllers.Tests.NodeLifecycle;

public sealed class ResponsePolicyTests
{
    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(2);

    private readonly List<int> _evacuated = [];
    private List<Node> _nodes = NewNodes(7);
    private List<NodeResponse> _responses = [];
    private ResponsePolicy _policy = new();
    private DateTimeOffset _now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private bool _isPaused;

    private IEnumerable<Node> Tainted => _nodes.Where(node => NodeProblems.TaintOf(node) is not null);

    private ResponseInput Input => new(_nodes, _now, IsEnabled: true, _isPaused);

    [Theory]
    [InlineData(NodeProblems.Disk, NodeProblems.Slow, false)]
    [InlineData(NodeProblems.Network, NodeProblems.DependencyFailing, false)]
    [InlineData(NodeProblems.Volume, "Hung", false)]
    [InlineData(NodeProblems.Storage, "OsdDown", false)]
    [InlineData(NodeProblems.Dns, "Failing", true)]
    [InlineData(NodeProblems.Component, "Hung", true)]
    public void Lesser_problems_move_nothing_and_use_up_no_repair_time(string type, string reason, bool taints)
    {
        _nodes[0].Report(type, reason);
        Run(600);
        Assert.Equal(taints, Tainted.Any());

        _nodes[0].Report(NodeProblems.Disk);
        Run(6);
        Assert.Empty(_evacuated);
    }

    [Fact]
    public void A_node_that_is_only_not_ready_gets_a_minute_without_any_step()
    {
        _nodes[0].Report(null, ready: "False");
        Run(58);
        Assert.Empty(Tainted);

        Run(10);
        Assert.Equal([0], _evacuated);
    }

    [Theory]
    [InlineData(NodeProblems.Disk, NodeProblems.Slow, false)]
    [InlineData(NodeProblems.Runtime, NodeProblems.DependencyFailing, false)]
    [InlineData(NodeProblems.Runtime, NodeProblems.Slow, true)]
    public void Of_the_lesser_problems_only_a_slow_runtime_explains_not_ready(string type, string reason, bool explains)
    {
        _nodes[0].Report(type, reason, ready: "False");
        Run(70);

        Assert.Equal(explains, ProblemResponse.ExplainsNotReady(_nodes[0]));
        Assert.Equal(!explains, Tainted.Any());
    }

    [Theory]
    [InlineData("Hung", 0)]
    [InlineData(NodeProblems.ReadOnly, 1)]
    public void Slow_siblings_excuse_a_hang_but_not_a_read_only_disk(string reason, int evacuations)
    {
        _nodes.ForEach(node => node.Report(NodeProblems.Disk, NodeProblems.Slow));
        _nodes[0].Report(NodeProblems.Disk, reason);
        Run(100);
        Assert.Equal(evacuations, _evacuated.Count);
    }

    [Fact]
    public void The_last_node_to_recover_from_a_shared_cause_keeps_its_pods()
    {
        _nodes.ForEach(node => node.Report(NodeProblems.Network));
        Run(600);
        Assert.Empty(Tainted);

        _nodes[1..].ForEach(node => node.Report(null));
        Run(16);
        Assert.Empty(_evacuated);
    }

    [Fact]
    public void A_flapping_node_stays_tainted_and_is_evacuated()
    {
        for (var flap = 0; flap < 4; flap++)
        {
            _nodes[0].Report(NodeProblems.Network);
            Run(8);
            _nodes[0].Report(null);
            Run(20);
            Assert.Single(Tainted);
        }

        Assert.Equal([0], _evacuated);
        Run(200);
        Assert.Single(Tainted);
        Run(30);
        Assert.Empty(Tainted);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_cause_that_follows_the_pods_stops_at_the_third_node_under_any_leader(bool nodesRecover)
    {
        for (var tick = 0; tick < 2000; tick++)
        {
            _policy = tick % 20 == 0 ? new() : _policy;
            _evacuated.ForEach(index => _nodes[index].Report(nodesRecover ? null : NodeProblems.Disk));
            _nodes[_evacuated.Count].Report(NodeProblems.Disk);
            Tick(hasPods: index => !_evacuated.Contains(index));
        }

        Assert.Equal([0, 1], _evacuated);
        Assert.Contains("follow the pods", _responses[^1].Withheld, StringComparison.Ordinal);
    }

    [Fact]
    public void A_reboot_delays_an_evacuation_but_cannot_block_it()
    {
        _nodes[1].Spec!.Unschedulable = true;
        _nodes[1].Metadata.Annotations![FailoverAnnotations.CordonedFor] = "reboot";
        _nodes[0].Report(NodeProblems.Disk);
        Run(110);
        Assert.Empty(_evacuated);

        Run(20);
        Assert.Equal([0], _evacuated);
    }

    [Theory]
    [InlineData("")]
    [InlineData("soon 1 DiskProblem/Failing")]
    [InlineData("2026-01-01T00:00:00Z 99999999999 DiskProblem/Failing")]
    [InlineData("9999-12-31T23:59:59Z 2 DiskProblem/Failing")]
    public void A_damaged_record_blocks_nothing(string annotation)
    {
        _nodes[1].Metadata.Annotations![NodeEvacuation.Annotation] = annotation;
        _nodes[0].Report(NodeProblems.Disk);
        Run(12);
        Assert.Equal([0], _evacuated);
    }

    [Theory]
    [InlineData(NodeProblems.Network, 10, 10)]
    [InlineData(NodeProblems.Runtime, 10, 2)]
    [InlineData(NodeProblems.Network, 26, 0)]
    public void Of_fifty_nodes_only_a_rack_without_a_network_is_evacuated_together(
        string type,
        int broken,
        int evacuated
    )
    {
        _nodes = NewNodes(50);
        _nodes[..broken].ForEach(node => node.Report(type));
        for (var end = _now.AddMinutes(3); _now < end; )
        {
            Tick(hasPods: index => !_evacuated.Contains(index));
        }

        Assert.Equal(Enumerable.Range(0, evacuated), _evacuated);
        Assert.Equal(evacuated == 0 ? 0 : broken, Tainted.Count());
    }

    [Fact]
    public void Of_fifty_nodes_one_that_falls_ill_after_an_evacuation_still_waits_its_turn()
    {
        _nodes = NewNodes(50);
        _nodes[0].Report(NodeProblems.Network);
        Run(30);
        _nodes[1].Report(NodeProblems.Network);
        Run(90);

        Assert.Equal([0], _evacuated);
    }

    [Theory]
    [InlineData(1, 7)]
    [InlineData(50, 50)]
    public void Random_faults_pauses_and_leader_changes_keep_the_invariants(int minNodes, int maxNodes)
    {
        string?[] types = [null, null, null, NodeProblems.Disk, NodeProblems.Network, NodeProblems.Runtime];
        string[] reasons = ["Failing", "Failing", NodeProblems.Slow, NodeProblems.DependencyFailing];
        for (var seed = 0; seed < 40; seed++)
        {
            var random = new Random(seed);
            _nodes = NewNodes(random.Next(minNodes, maxNodes + 1));
            _policy = new();
            for (var tick = 0; tick < 400; tick++)
            {
                if (random.Next(8) <= _nodes.Count / 8)
                {
                    _nodes[random.Next(_nodes.Count)]
                        .Report(types[random.Next(types.Length)], reasons[random.Next(reasons.Length)]);
                }

                _isPaused ^= random.Next(100) == 0;
                _policy = random.Next(60) == 0 ? new() : _policy;
                Tick();
                AssertInvariants($"seed {seed}, tick {tick}");
            }

            _nodes.ForEach(node => node.Report(null));
            Run(610);
            Assert.True(!Tainted.Any() && _policy.IsIdle, $"seed {seed}: everything is undone");
        }

        Assert.True(_evacuated.Count > 40, "the histories contain evacuations");
    }

    private static List<Node> NewNodes(int count)
    {
        var nodes = Enumerable.Range(0, count).Select(index => Objects.Node($"n{index}")).ToList();
        nodes.ForEach(node => (node.Metadata.Uid, node.Metadata.Annotations) = (node.Metadata.Name, []));
        return nodes;
    }

    private void AssertInvariants(string where)
    {
        var failing = _nodes.FindAll(node => node.Status!.Conditions!.Exists(found => found.Reason == "Failing"));
        var moving = _responses.Where(response => response.MayEvacuate).Select(response => response.Node).ToList();
        Assert.True(Tainted.Count() * 2 <= _nodes.Count, $"{where}: at most half are tainted");
        var turns = _nodes.Count(node => NodeEvacuation.IsInProgress(node, _now));
        Assert.True(moving.Count <= 1 || _nodes.Count >= 20, $"{where}: one node at a time");
        Assert.True(turns <= Math.Max(1, _nodes.Count / 10), $"{where}: at most a tenth at a time");
        Assert.True(moving.TrueForAll(failing.Intersect(Tainted).Contains), $"{where}: only a failing, tainted node");
        Assert.True(moving.Count == 0 || (!_isPaused && failing.Count * 2 <= _nodes.Count), $"{where}: withheld");
    }

    private void Run(int seconds)
    {
        for (var end = _now.AddSeconds(seconds); _now < end; )
        {
            Tick();
        }
    }

    // Stores the decisions in the nodes, as the responder does.
    private void Tick(Func<int, bool>? hasPods = null)
    {
        _now += s_tick;
        _responses = _policy.Decide(Input, s_tick);
        foreach (var (node, _, value) in _responses)
        {
            var since = NodeProblems.TaintOf(node)?.TimeAdded ?? _now;
            var taint = new Taint
            {
                Key = NodeProblems.Taint,
                Value = value,
                Effect = "NoSchedule",
                TimeAdded = since,
            };
            node.Spec!.Taints = value is null ? [] : [taint];
        }

        var next = _responses.Find(found => found.MayEvacuate && hasPods?.Invoke(_nodes.IndexOf(found.Node)) != false);
        if (next is not null && !NodeEvacuation.IsInProgress(next.Node, _now))
        {
            var evacuation = ResponsePolicy.NewEvacuation(next.Node, next.Problem!, Input);
            next.Node.Metadata.Annotations![NodeEvacuation.Annotation] = evacuation.ToString();
            _evacuated.Add(_nodes.IndexOf(next.Node));
            _responses = _policy.Decide(Input, TimeSpan.Zero);
        }
    }
}
