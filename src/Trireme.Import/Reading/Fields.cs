using Trireme.Api.Documents;

namespace Trireme.Import.Reading;

/// <summary>Reads nested fields. A missing field reads as empty.</summary>
internal static class Fields
{
    public static string Text(this ApiNode? node, params ReadOnlySpan<string> path) =>
        node?.Find(path)?.AsString() ?? "";

    public static IEnumerable<ApiObject> Objects(this ApiNode? node, params ReadOnlySpan<string> path) =>
        node?.Find(path)?.AsArray()?.Objects ?? [];

    public static IEnumerable<string> Strings(this ApiNode? node, params ReadOnlySpan<string> path) =>
        node?.Find(path)?.AsArray()?.Strings ?? [];

    public static bool HasCondition(this ApiDocument document, string type) =>
        document.Status.Objects("conditions").Any(c => c.Text("type") == type && c.Text("status") == "True");
}
