using System.Globalization;
using System.IO.Compression;
using System.Text.Json.Nodes;
using Trireme.Cel.Functions;
using Trireme.Cel.Values;

namespace Trireme.Cel.Tests;

/// <summary>
/// cases.jsonl.gz is the conformance data of google/cel-spec (Copyright Google LLC, Apache-2.0), put into JSON, without the files about protobuf. As there, any error counts where one is expected.
/// </summary>
public sealed class SpecificationTests
{
    private static readonly Library s_library = new(ofSpecification: true);

    internal static List<JsonNode> Cases { get; } = Load();

    [Fact]
    public void All_cases_hold_but_those_that_are_named()
    {
        // These take an IPv4 address inside IPv6, which Kubernetes refuses however it is written.
        string[] others = ["ip('::ffff:c0a8:1') == ip('192.168.0.1')", "ip('::ffff:c0a8:1') == ip('192.168.10.1')"];

        Assert.Equal(1739, Cases.Count);
        Assert.Equal(others, Cases.Where(c => !Holds(c)).Select(c => (string)c["expr"]!).ToList());
    }

    private static bool Holds(JsonNode test)
    {
        var (bindings, types) = (test["bindings"]?.AsObject() ?? [], test["types"]?.AsObject() ?? []);
        var names = bindings.Concat(types).Select(p => p.Key).Distinct().ToList();
        var program = new CelEnvironment(s_library, [.. names.Select(n => (n, TypeOf(types[n])))]) { Container = (string?)test["container"] ?? "", IsChecked = test["disable_check"] is null }
            .Compile((string)test["expr"]!);
        var value = program.Evaluate(new CostBudget(long.MaxValue), [.. names.Select(n => bindings[n] is { } given ? ValueOf(given) : Value.Error("unbound"))]);
        var holds = (test["type"] is null || TypeOf(test["type"]).ToString() == program.Type.ToString())
            && (test["error"] is not null ? value.IsError : test["value"] is null ? program.Error is null : IsSame(ValueOf(test["value"]!), value));
        if (!holds)
        {
            TestContext.Current.TestOutputHelper!.WriteLine($"{test["expr"]} is {value} ({program.Type}), not {(test["value"] ?? test["error"] ?? test["type"])!.ToJsonString()}");
        }

        return holds;
    }

    private static bool IsSame(Value expected, Value found) => expected.Kind == found.Kind && expected.ToString() == found.ToString() && (expected == found || expected.Kind == ValueKind.Double);

    private static CelType TypeOf(JsonNode? type) => type is not JsonObject
        ? CelType.Own.Values.FirstOrDefault(t => t.Name.Split('_')[0].Equals(((string?)type)?.TrimEnd('6', '4'), StringComparison.OrdinalIgnoreCase), CelType.Dyn)
        : type["list"] is { } item ? CelType.List(TypeOf(item))
        : type["map"] is { } pair ? CelType.Map(TypeOf(pair[0]), TypeOf(pair[1]))
        : CelType.Optional(TypeOf(type["of"]![0]));

    private static Value ValueOf(JsonNode value) => (value.AsObject().Single().Key, value[0]!) switch
    {
        ("int", var v) => long.Parse($"{v}", CultureInfo.InvariantCulture),
        ("uint", var v) => ulong.Parse($"{v}", CultureInfo.InvariantCulture),
        ("double", var v) => double.Parse($"{v}".Replace("inf", "Infinity", StringComparison.Ordinal), CultureInfo.InvariantCulture),
        ("string", var v) => $"{v}",
        ("bytes", var v) => Convert.FromBase64String($"{v}"),
        ("bool", var v) => (bool)v,
        ("type", var v) => Value.Type($"{v}"),
        ("list", var v) => Value.List(v.AsArray().Select(i => ValueOf(i!))),
        ("map", var v) => Value.Map(new(v.AsArray().Select(e => KeyValuePair.Create(ValueOf(e![0]!), ValueOf(e[1]!))))),
        ("timestamp", var v) => Value.Timestamp(Nanoseconds(v)),
        ("duration", var v) => Value.Duration(Nanoseconds(v)),
        _ => default,
    };

    private static Int128 Nanoseconds(JsonNode time) => (Int128.Parse($"{time[0]}", CultureInfo.InvariantCulture) * Value.Billion) + (int)time[1]!;

    private static List<JsonNode> Load()
    {
        using var reader = new StreamReader(new GZipStream(File.OpenRead(Path.Combine(AppContext.BaseDirectory, "cases.jsonl.gz")), CompressionMode.Decompress));
        return [.. reader.ReadToEnd().Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonNode.Parse(line)!)];
    }
}
