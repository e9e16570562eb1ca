using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster.Redaction;

/// <summary>Applies a redaction to each line of a text file, or to each string of a JSON file.</summary>
internal static class FileRedaction
{
    public static string Apply(string name, string text, Func<string, string> redact)
    {
        if (!name.EndsWith(".json", StringComparison.Ordinal))
        {
            return string.Join('\n', SecretPatterns.RedactKeys(text).Split('\n').Select(redact));
        }

        using var output = new MemoryStream();
        var options = new JsonWriterOptions { Indented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
        using var writer = new Utf8JsonWriter(output, options);
        Copy(ApiNode.Parse(text)).Write(writer);
        writer.Flush();
        return Encoding.UTF8.GetString(output.ToArray()) + "\n";

        ApiNode Copy(ApiNode node)
        {
            switch (node)
            {
                case ApiArray items:
                    return new ApiArray(items.Select(Copy));
                case ApiObject fields:
                    var copy = new ApiObject();
                    foreach (var (key, field) in fields)
                    {
                        copy.Set(key, Copy(field));
                    }

                    return copy;
                default:
                    return node.AsString() is { } value ? (ApiNode)redact(SecretPatterns.RedactKeys(value)) : node;
            }
        }
    }
}
