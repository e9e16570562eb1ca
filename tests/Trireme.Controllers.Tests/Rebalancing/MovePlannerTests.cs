using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.Rebalancing;

namespace Trireme.Controllers.Tests.Rebalancing;

/// <summary>A layout has one word per node: its zone ("-" for none) and its replica count.</summary>
public sealed class MovePlannerTests
{
    [Theory]
    [InlineData("-2 -1 -0", "0>2")]
    [InlineData("-3 -0 -0", "0>1,2")]
    [InlineData("-2 -1 -1", null)]
    [InlineData("-1 -1 -0", null)]
    [InlineData("-21 -20 -19", null)]
    [InlineData("a1 a1 b0", "0>2")]
    [InlineData("a2 a0 b0", "0>2")]
    [InlineData("a2 a0 b1", "0>1")]
    [InlineData("a1 a1 -0", null)]
    [InlineData("a1 a1 a1 b1", null)]
    [InlineData("a1 a1 a0 b2", null)]
    public void A_move_needs_a_gain_and_worsens_nothing(string layout, string? expected)
    {
        var words = layout.Split(' ');
        var nodes = words.Select((word, index) => NodeIn(word[0], index)).ToList();
        var move = Plan(
            nodes,
            [.. nodes.SelectMany((node, index) => Enumerable.Repeat(node, int.Parse(words[index][1..], null)))]
        );

        Assert.Equal(
            expected,
            move is null ? null : $"{move.Replica.Node.Metadata.Name}>{string.Join(',', move.Targets)}"
        );
    }

    [Theory]
    [InlineData("status: {allocatable: {cpu: '1'}}", true)]
    [InlineData("status: {allocatable: {cpu: 900m}}", false)]
    [InlineData("status: {allocatable: {pods: '0'}}", false)]
    [InlineData("spec: {taints: [{key: k, effect: NoSchedule}]}", false)]
    [InlineData("spec: {taints: [{key: k, effect: PreferNoSchedule}]}", false)]
    [InlineData("metadata: {labels: {forbidden: x}}", false)]
    [InlineData("metadata: {labels: {slow: x}}", false)]
    public void A_target_must_suit_the_pod(string yaml, bool moves)
    {
        var (source, target) = (NodeIn('-', 0), Parse<Node>(yaml));
        target.Metadata.Name = "1";
        var pod = Parse<Pod>(
            """
            spec:
              containers: [{resources: {requests: {cpu: '1'}}}]
              affinity:
                nodeAffinity:
                  requiredDuringSchedulingIgnoredDuringExecution:
                    nodeSelectorTerms: [{matchExpressions: [{key: forbidden, operator: DoesNotExist}]}]
                  preferredDuringSchedulingIgnoredDuringExecution:
                  - {weight: 1, preference: {matchExpressions: [{key: slow, operator: DoesNotExist}]}}
            """
        );

        Assert.Equal(moves, Plan([source, target], [source, source], pod) is not null);
    }

    [Theory]
    [InlineData("required", "web", "other", true)]
    [InlineData("required", "web", "db", false)]
    [InlineData("required", "db", "web", false)]
    [InlineData("preferred", "web", "other", true)]
    [InlineData("preferred", "web", "db", false)]
    [InlineData("preferred", "db", "web", false)]
    public void A_replica_is_not_moved_against_anti_affinity(string kind, string holder, string avoided, bool moves)
    {
        var (source, target) = (NodeIn('a', 0), NodeIn('b', 1));
        var (web, db) = (Objects.Pod("web"), Objects.Pod("db", labels: new() { ["app"] = "db" }));
        db.Metadata.Uid = "db";
        var term = $"{{topologyKey: {WellKnownLabels.Zone}, labelSelector: {{matchLabels: {{app: {avoided} }} }} }}";
        var entry = kind == "required" ? term : $"{{weight: 100, podAffinityTerm: {term} }}";
        (holder == "web" ? web : db).Spec!.Affinity = Parse<Affinity>(
            $"podAntiAffinity:\n  {kind}DuringSchedulingIgnoredDuringExecution: [{entry}]"
        );

        Assert.Equal(moves, Plan([source, target], [source, source], web, neighbor: db) is not null);
    }

    [Fact]
    public void Every_move_lowers_the_number_of_pairs_in_a_domain()
    {
        var (random, moves) = (new Random(1), 0);
        for (var round = 0; round < 300; round++)
        {
            var nodes = Enumerable
                .Range(0, random.Next(2, 8))
                .Select(index => NodeIn("-abc"[random.Next(4)], index))
                .ToList();
            var hosts = random.GetItems(nodes.ToArray(), random.Next(2, 20)).ToList();
            while (Plan(nodes, hosts, isRetry: true) is { } move)
            {
                var before = Pairs(hosts);
                hosts.Remove(move.Replica.Node);
                hosts.Add(nodes[int.Parse(move.Targets[random.Next(move.Targets.Count)], null)]);
                Assert.True(Pairs(hosts).CompareTo(before) < 0, $"round {round}");
                moves++;
            }
        }

        Assert.True(moves > 100);

        static (int OnNodes, int InZones) Pairs(List<Node> hosts) =>
            (
                Count(hosts.Select(node => node.Metadata.Name)),
                Count(hosts.Select(node => node.Metadata.Labels?[WellKnownLabels.Zone]))
            );

        static int Count(IEnumerable<string?> domains) =>
            domains.OfType<string>().CountBy(name => name).Sum(domain => domain.Value * (domain.Value - 1) / 2);
    }

    internal static T Parse<T>(string yaml)
        where T : class, IModel<T> => ModelJson.Read<T>(YamlDocuments.Parse(yaml).Root.ToUtf8());

    private static Node NodeIn(char zone, int index) =>
        new()
        {
            Metadata = new()
            {
                Name = $"{index}",
                Labels = zone == '-' ? null : new() { [WellKnownLabels.Zone] = $"{zone}" },
            },
        };

    private static Move? Plan(
        List<Node> nodes,
        List<Node> hosts,
        Pod? pod = null,
        bool isRetry = false,
        Pod? neighbor = null
    )
    {
        nodes.ForEach(node => (node.Status ??= new()).Conditions = [new() { Type = "Ready", Status = "True" }]);
        var replicas = hosts.ConvertAll(node => new Replica(pod ?? Objects.Pod("web"), node, MayMove: true));
        var workload = new Workload(Objects.Deployment(hosts.Count), Objects.ReplicaSet(hosts.Count), replicas);
        return MovePlanner.Plan(
            workload,
            nodes.ConvertAll(node => new NodeRoom(node, () =>
                neighbor is null || hosts.Contains(node) ? [] : [neighbor]
            )),
            isRetry
        );
    }
}
