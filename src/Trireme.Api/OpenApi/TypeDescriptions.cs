namespace Trireme.Api.OpenApi;

/// <summary>What <c>kubectl explain</c> says of types and fields: the files in <c>Facts/Descriptions</c>, read when the first OpenAPI document is made.</summary>
internal static class TypeDescriptions
{
    /// <summary>The type whose fields' texts hold for every list of a kind.</summary>
    public const string AnyList = "meta.v1.List";

    /// <summary>The type whose fields' texts hold for every type.</summary>
    private const string AnyType = "*";

    private const string Files = "Trireme.Api.Facts.Descriptions.";

    private static readonly Lazy<Dictionary<string, Entry>> s_types = new(Load);

    /// <summary>The sentence for a type; empty when there is none.</summary>
    public static string Of(string typeName) => s_types.Value.GetValueOrDefault(typeName)?.Text ?? "";

    /// <summary>The sentence for a field: the type's own, or that of the type which it is like; empty when there is none.</summary>
    /// <param name="typeName">The type that has the field; null for one without a name.</param>
    /// <param name="field">Name of the field.</param>
    public static string Of(string? typeName, string field)
    {
        var entry = s_types.Value.GetValueOrDefault(typeName ?? AnyType);
        return entry?.Fields.GetValueOrDefault(field) ?? (typeName is null ? "" : Of(entry?.Like, field));
    }

    private static Dictionary<string, Entry> Load()
    {
        var (assembly, types) = (typeof(TypeDescriptions).Assembly, new Dictionary<string, Entry>());
        foreach (var file in assembly.GetManifestResourceNames().Where(name => name.StartsWith(Files, StringComparison.Ordinal)))
        {
            using var reader = new StreamReader(assembly.GetManifestResourceStream(file)!);
            Dictionary<string, string> fields = [];
            while (reader.ReadLine() is { } line)
            {
                var parts = line.Split(": ", 2);
                var text = parts.ElementAtOrDefault(1) ?? "";
                switch (parts[0].Split(' '))
                {
                    case ["", "", var field]:
                        fields.Add(field, text);
                        break;
                    case [[_, ..] type]:
                        types.Add(type, new(text, null, fields = []));
                        break;
                    case [var type, "like", var other]:
                        types.Add(type, new(text, other, fields = []));
                        break;
                    case [""]:
                        break;
                    default:
                        throw new InvalidOperationException($"{file} has a line that is neither of a type nor of a field: {line}");
                }
            }
        }

        return types;
    }

    private sealed record Entry(string Text, string? Like, Dictionary<string, string> Fields);
}
