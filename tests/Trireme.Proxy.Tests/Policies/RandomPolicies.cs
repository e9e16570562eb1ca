using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.Proxy.Tests.Policies;

/// <summary>Policies of all kinds, and pods and namespaces for them, out of so few words that they often meet.</summary>
internal sealed class RandomPolicies(int seed)
{
    public static readonly int[] Ports = [80, 81, 82];

    private static readonly string[] s_protocols = ["TCP", "UDP", "SCTP"];

    // A range, and holes that it may have.
    private static readonly string[][] s_blocks =
    [
        ["0.0.0.0/0", "10.201.0.0/16", "10.201.1.3/32", "192.0.2.0/24", "0.0.0.0/1"], ["10.201.0.0/16", "10.201.2.0/24", "10.201.1.2/31", "10.201.2.2/32"],
        ["10.201.1.4/32"], ["192.0.2.0/30", "192.0.2.1/32"],
        ["::/0", "fd00::/8", "fd00:1::2/128", "2001:db8::/64", "8000::/1"], ["fd00::/16", "fd00:2::/64", "fd00:1::2/127", "fd00:2::3/128"], ["2001:db8:7::7/128"],
    ];

    private readonly Random _random = new(seed);
    private int _made;

    public Namespace Namespace(string name) => new() { Metadata = new ObjectMeta { Name = name, Labels = Labels() } };

    public Pod Pod(End end) => PolicyNetwork.PodOf(
        end, Pick("x", "y"), Labels(),
        [.. new[] { "http", "other" }.Where(_ => Maybe()).Select(name => new ContainerPort { Name = name, Protocol = Pick("TCP", "UDP"), ContainerPortValue = Pick(Ports) })]);

    public ApiObject Policy() => Pick("NetworkPolicy", "NetworkPolicy", "NetworkPolicy", "AdminNetworkPolicy", "ClusterNetworkPolicy", "ClusterNetworkPolicy", "BaselineAdminNetworkPolicy") switch
    {
        "NetworkPolicy" => Whole("NetworkPolicy", new ApiObject
        {
            ["podSelector"] = Selector(),
            ["policyTypes"] = ApiArray.OfStrings(Pick<string[]>(["Ingress"], ["Egress"], ["Ingress", "Egress"])),
            ["ingress"] = Some(0, () => new ApiObject { ["from"] = Some(0, Peer), ["ports"] = Some(0, Port) }),
            ["egress"] = Some(0, () => new ApiObject { ["to"] = Some(0, Peer), ["ports"] = Some(0, Port) }),
        }),
        var kind => Whole(kind, new ApiObject
        {
            ["tier"] = kind == "ClusterNetworkPolicy" ? Pick("Admin", "Baseline") : (ApiNode?)null,

            // Never the same twice: which of two such comes first is not said.
            ["priority"] = kind == "BaselineAdminNetworkPolicy" ? (ApiNode?)null : (_random.Next(2) * 500) + (_made % 500),
            ["subject"] = Subject(),
            ["ingress"] = Some(0, () => AdminRule(kind, "from", Subject)),
            ["egress"] = Some(0, () => AdminRule(kind, "to", () => Maybe() ? Subject() : Maybe() ? new ApiObject { ["networks"] = Some(1, () => Pick(Pick(s_blocks))) } : Nodes())),
        }),
    };

    public T Pick<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    private ApiObject Whole(string kind, ApiObject spec) =>
        new() { ["kind"] = kind, ["metadata"] = new ApiObject { ["name"] = $"p{_made++}", ["namespace"] = Pick("x", "y") }, ["spec"] = spec };

    private ApiObject AdminRule(string kind, string peers, Func<ApiNode> peer) => new()
    {
        ["action"] = Pick(kind == "ClusterNetworkPolicy" ? "Accept" : "Allow", "Deny", kind == "BaselineAdminNetworkPolicy" ? "Deny" : "Pass"),
        [peers] = Some(1, peer),
        [kind == "ClusterNetworkPolicy" ? "protocols" : "ports"] = Maybe() ? null : Some(1, () => ApiNode.Parse(kind == "ClusterNetworkPolicy"
            ? Pick("""{"destinationNamedPort":"http"}""", """{"tcp":{"destinationPort":{"number":81}}}""", """{"sctp":{"destinationPort":{"range":{"start":80,"end":81}}}}""",
                """{"udp":{"destinationPort":{"number":82}}}""")
            : Pick("""{"namedPort":"http"}""", """{"portNumber":{"protocol":"UDP","port":80}}""", """{"portRange":{"protocol":"TCP","start":81,"end":90}}"""))),
    };

    private ApiObject Nodes() => new() { ["nodes"] = Maybe() ? new ApiObject() : new ApiObject { ["matchLabels"] = new ApiObject { ["role"] = Pick("n1", "n2") } } };

    private ApiObject Subject() => Maybe() ? new() { ["namespaces"] = Selector() } : new() { ["pods"] = new ApiObject { ["namespaceSelector"] = Selector(), ["podSelector"] = Selector() } };

    private ApiObject Peer() => (_random.Next(5), Pick(s_blocks)) switch
    {
        (0, _) => new() { ["podSelector"] = Selector() },
        (1, _) => new() { ["namespaceSelector"] = Selector() },
        (2, _) => new() { ["namespaceSelector"] = Selector(), ["podSelector"] = Selector() },
        (_, var block) => new() { ["ipBlock"] = new ApiObject { ["cidr"] = block[0], ["except"] = ApiArray.OfStrings(block.Skip(1).Where(_ => Maybe())) } },
    };

    private ApiObject Port() => (_random.Next(4), Pick(Ports)) switch
    {
        (0, _) => new() { ["protocol"] = Pick(s_protocols) },
        (1, _) => new() { ["protocol"] = Pick("TCP", "UDP"), ["port"] = Pick("http", "other") },
        (2, var port) => new() { ["protocol"] = Pick(s_protocols), ["port"] = port },
        (_, var port) => new() { ["protocol"] = Pick(s_protocols), ["port"] = port - 1, ["endPort"] = port },
    };

    private ApiObject Selector() => (_random.Next(5), Pick("k", "l")) switch
    {
        (0 or 1, _) => [],
        (2, var key) => new() { ["matchLabels"] = new ApiObject { [key] = Pick("1", "2") } },
        (3, var key) => new() { ["matchExpressions"] = new ApiArray([new ApiObject { ["key"] = key, ["operator"] = Pick("Exists", "DoesNotExist") }]) },
        (_, var key) => new() { ["matchExpressions"] = new ApiArray([new ApiObject { ["key"] = key, ["operator"] = Pick("In", "NotIn"), ["values"] = Some(1, () => Pick("1", "2")) }]) },
    };

    private Dictionary<string, string> Labels() => new[] { "k", "l" }.Where(_ => _random.Next(4) > 0).ToDictionary(key => key, _ => Pick("1", "2"));

    private ApiArray Some(int least, Func<ApiNode> make) => new(Enumerable.Range(0, _random.Next(least, 4)).Select(_ => make()));

    private bool Maybe() => _random.Next(2) == 0;
}
