using Trireme.Cel.Evaluation;
using Trireme.Cel.Syntax;
using Trireme.Cel.Values;

namespace Trireme.Cel.Compiling;

/// <summary>The messages of Protobuf that only wrap a value of the language: who makes one has that value (langdef.md, "Dynamic Values").</summary>
internal sealed partial class Compiler
{
    private const string WellKnownPackage = "google.protobuf.";

    private static readonly Dictionary<string, (Value Empty, Dictionary<string, CelType> Fields)> s_messages = new()
    {
        ["BoolValue"] = (false, new() { ["value"] = CelType.Bool }),
        ["BytesValue"] = (Array.Empty<byte>(), new() { ["value"] = CelType.Bytes }),
        ["DoubleValue"] = (0.0, new() { ["value"] = CelType.Double }),
        ["Int64Value"] = (0L, new() { ["value"] = CelType.Int }),
        ["StringValue"] = ("", new() { ["value"] = CelType.String }),
        ["UInt64Value"] = (0UL, new() { ["value"] = CelType.Uint }),
        ["Value"] = (default, new()
        {
            ["null_value"] = CelType.Int,
            ["number_value"] = CelType.Double,
            ["string_value"] = CelType.String,
            ["bool_value"] = CelType.Bool,
            ["struct_value"] = CelType.Map(CelType.String, CelType.Dyn),
            ["list_value"] = CelType.List(CelType.Dyn),
        }),
    };

    /// <summary>A name without Protobuf's package, in which it must be, by itself or by the container; else null.</summary>
    private string? WellKnownName(string name) =>
        name.TrimStart('.').StartsWith(WellKnownPackage, StringComparison.Ordinal) ? name.TrimStart('.')[WellKnownPackage.Length..]
        : name is not ['.', ..] && (environment.Container + ".").StartsWith(WellKnownPackage, StringComparison.Ordinal) ? name
        : null;

    private Compiled? WellKnownMessage(Expr expr)
    {
        if (WellKnownName(expr.Name) is not { } name || !s_messages.TryGetValue(name, out var message))
        {
            return null;
        }

        var type = message.Fields.GetValueOrDefault("value", CelType.Dyn);
        if (expr.Parts is not [var key, var part])
        {
            return expr.Parts.Length == 0 ? new(new Constant(message.Empty), type, 1) : throw new CelException($"only one field of '{expr.Name}' can be set", expr.Parts[2].Offset);
        }

        var (field, content) = (message.Fields.GetValueOrDefault(key.Value.Text) ?? throw new CelException($"undefined field '{key.Value}'", key.Offset), Compile(part));
        return Types.TryUnify((field, content.Type))
            ? new(new Unwrapped(content.Node, field.Kind!.Value, isNull: key.Value.Text == "null_value"), type, content.Cost + 1) { Size = content.Size }
            : throw new CelException($"expected type of field '{key.Value}' is '{field}' but provided type is '{Print(content.Type)}'", key.Offset);
    }

    private sealed class Unwrapped(Node content, ValueKind kind, bool isNull) : Node
    {
        public override Value Evaluate(ref Frame frame)
        {
            frame.Charge(1);
            var value = content.Evaluate(ref frame);
            return value.Kind != kind ? Unfit(value) : isNull ? default : value;
        }
    }
}
