using Trireme.Api.Documents;

namespace Trireme.Cluster.Sections;

/// <summary>Converts between a field's YAML and its entries.</summary>
public sealed class FieldSyntax
{
    /// <summary>The schema of text that is written in place or read from a file.</summary>
    internal const string TextSchema = """
        {"anyOf":[{"type":"string"},{"type":"object","properties":{"file":{"type":"string"}},
        "required":["file"],"additionalProperties":false}]}
        """;

    internal FieldSyntax(
        string schema,
        Func<ApiNode, string, Dictionary<string, string>> read,
        Func<IReadOnlyDictionary<string, string>, ApiNode> write
    ) => (Schema, Read, Write) = (schema, read, write);

    /// <summary>The JSON Schema of a value. Every field may also be null.</summary>
    public string Schema { get; }

    /// <summary>Whether it has one value, and no named entries.</summary>
    internal bool IsScalar { get; private init; }

    /// <summary>Takes a value and the directory of the file. It throws <see cref="FormatException"/>.</summary>
    internal Func<ApiNode, string, Dictionary<string, string>> Read { get; }

    internal Func<IReadOnlyDictionary<string, string>, ApiNode> Write { get; }

    internal static FieldSyntax Boolean { get; } =
        Scalar(
            """{"type":"boolean"}""",
            node =>
                TextOf(
                    FileFields.BooleanOf(node.AsString() ?? "") ?? throw new FormatException("must be true or false")
                ),
            value => value == "true"
        );

    internal static FieldSyntax Text { get; } =
        Scalar(TextSchema, node => node.AsString() ?? throw new FormatException("must be text"), value => value);

    internal static string TextOf(bool value) => value ? "true" : "false";

    internal static FieldSyntax Scalar(string schema, Func<ApiNode, string> read, Func<string, ApiNode> write) =>
        new(schema, (node, _) => new() { [""] = read(node) }, entries => write(entries[""])) { IsScalar = true };

    /// <summary>Reads text or <c>{file: PATH}</c>. A blank one is refused: it is often a template's mistake.</summary>
    internal static string ReadText(ApiNode node, string baseDirectory)
    {
        var text =
            node is ApiObject { Count: 1 } reference && reference.GetString("file") is { Length: > 0 } file
                ? InputFile.Read(Path.Combine(baseDirectory, file))
                : node.AsString();
        return string.IsNullOrWhiteSpace(text)
            ? throw new FormatException("each entry must be text or {file: PATH}, and must not be empty")
            : text;
    }
}
