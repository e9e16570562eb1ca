using Trireme.Fuzz.Engine;

namespace Trireme.Fuzz.Targets;

/// <summary>All that is fuzzed. Nothing here may run the product's code before a worker has given it its counters.</summary>
internal static class TargetTable
{
    // What an expression may do is bounded by its cost, and what aliases and copies unfold to by a count: none by the length of the input.
    private const long OfLimits = 512 << 20;

    public static IReadOnlyList<Target> All { get; } =
    [
        new("json", Syntax.Json, Decoders.Json),
        new("yaml", Syntax.Text, Decoders.Yaml) { Allowance = OfLimits },
        new("protobuf", Syntax.Bytes, Decoders.Protobuf) { OfSeed = seed => Decoders.Encoded(Objects.OfYaml(seed))!, MoreSeeds = Decoders.ProtobufSeeds, Grow = Decoders.GrowProtobuf },
        new("cbor", Syntax.Bytes, Decoders.Cbor) { OfSeed = seed => Decoders.AsCbor(Objects.OfYaml(seed)), Allowance = OfLimits },
        new("dns", Syntax.Bytes, Decoders.Dns),
        new("jsonpatch", Syntax.Json, Patches.Json) { OfSeed = Objects.OfYaml, Allowance = OfLimits },
        new("mergepatch", Syntax.Json, Patches.Merge) { OfSeed = Objects.OfYaml },
        new("strategic", Syntax.Json, Patches.Strategic) { OfSeed = Objects.OfYaml, Grow = Objects.Grow },
        new("apply", Syntax.Json, Patches.Apply) { OfSeed = Objects.OfYaml, Grow = Objects.Grow },
        new("labels", Syntax.Text, Languages.Labels),
        new("fields", Syntax.Text, Languages.Fields),
        new("shards", Syntax.Text, Languages.Shards),
        new("quantity", Syntax.Text, Languages.Quantities),
        new("jsonpath", Syntax.Text, Languages.Path),
        new("annotations", Syntax.Text, Records.Annotations) { Allowance = OfLimits },
        new("messages", Syntax.Text, Records.Messages),
        new("tar", Syntax.Bytes, Records.Archive) { OfSeed = Records.ArchiveOf },
        new("cel", Syntax.Text, Languages.Cel) { Allowance = OfLimits },
        new("schema", Syntax.Json, Kinds.Custom) { OfSeed = Objects.OfYaml, Allowance = OfLimits },
        new("kinds", Syntax.Json, Kinds.BuiltIn) { OfSeed = Objects.OfYaml, MoreSeeds = () => Objects.OfEachKind().Select(o => (byte[])[(byte)'[', .. o, (byte)']']), Grow = Objects.Grow },
    ];
}
