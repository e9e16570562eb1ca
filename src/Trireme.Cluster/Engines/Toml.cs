using Tomlyn;
using Tomlyn.Model;
using Tomlyn.Serialization;

namespace Trireme.Cluster.Engines;

/// <summary>Reads containerd's configuration format.</summary>
internal static class Toml
{
    /// <exception cref="PhaseException">The text is not TOML.</exception>
    public static TomlTable Parse(string text, string name)
    {
        try
        {
            return TomlSerializer.Deserialize<TomlTable>(text, TomlContext.Default) ?? [];
        }
        catch (TomlException error)
        {
            throw new PhaseException(
                $"{name} is not valid TOML: {error.GetBaseException().Message.ReplaceLineEndings(" ")}"
            );
        }
    }

    /// <summary>The value at the end of a path of keys; null if there is none.</summary>
    public static object? Find(object? root, params string[] path) =>
        path.Aggregate(root, (node, key) =>
            node is TomlTable table && table.TryGetValue(key, out var value) ? value : null
        );
}

[TomlSerializable(typeof(TomlTable))]
internal sealed partial class TomlContext : TomlSerializerContext;
