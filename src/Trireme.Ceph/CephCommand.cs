using System.Text.Json.Nodes;

namespace Trireme.Ceph;

/// <summary>A monitor or manager command: <c>new CephCommand("osd pool get") { ["pool"] = name }</c>.</summary>
/// <remarks>Arguments must have the names and JSON types that the command get_command_descriptions lists.</remarks>
public sealed class CephCommand(string prefix)
{
    private readonly JsonObject _fields = new() { ["prefix"] = prefix, ["format"] = "json" };

    public string Prefix => prefix;

    /// <summary>What <c>ceph -i</c> would read from a file.</summary>
    public string Input { get; init; } = "";

    public JsonNode? this[string name]
    {
        get => _fields[name];
        set => _fields[name] = value;
    }

    /// <summary>The value of an argument that takes several strings.</summary>
    public static JsonArray List(params IEnumerable<string> values) =>
        new(values.Select(JsonNode? (value) => JsonValue.Create(value)).ToArray());

    internal string ToJson() => _fields.ToJsonString();
}
