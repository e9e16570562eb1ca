using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Trireme.Proxy.PodNetwork;

/// <summary>What other programs write to the CNI configuration directory.</summary>
internal static class OtherCniPlugins
{
    /// <summary>Our configuration with the plugins that others, such as a service mesh, have appended to it.</summary>
    /// <returns><paramref name="present"/> itself if it says the same, so that its installer sees no change.</returns>
    public static byte[] KeepChained(byte[] own, byte[] present)
    {
        try
        {
            var (merged, found) = (JsonNode.Parse(own)!, JsonNode.Parse(present));
            var plugins = merged["plugins"]!.AsArray();
            var ownTypes = plugins.Select(TypeOf).ToList();
            var chained = (found?["plugins"]?.AsArray() ?? [])
                .Where(plugin => TypeOf(plugin) is { } type && !ownTypes.Contains(type))
                .ToList();
            if (chained.Count == 0)
            {
                return own;
            }

            chained.ForEach(plugin => plugins.Add(plugin!.DeepClone()));
            return JsonNode.DeepEquals(merged, found) ? present : Encoding.UTF8.GetBytes(merged.ToString());
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or ArgumentException)
        {
            return own;
        }

        static string? TypeOf(JsonNode? plugin) => (string?)plugin?["type"];
    }

    /// <summary>The file that the runtime prefers to ours, unless it delegates to ours as Multus does.</summary>
    public static string? FindOverride(string folder)
    {
        try
        {
            var first = Directory
                .GetFiles(folder)
                .Where(path => Path.GetExtension(path) is ".conf" or ".conflist" or ".json")
                .Min(StringComparer.Ordinal);
            var text = first is null ? "" : File.ReadAllText(first);
            var usesOurs =
                Path.GetFileName(first) == CniConfig.FileName
                || text.Contains($"\"{CniConfig.Network}\"", StringComparison.Ordinal)
                || text.Contains(CniConfig.FileName, StringComparison.Ordinal);
            return usesOurs ? null : Path.GetFileName(first);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null; // An installer is replacing it.
        }
    }
}
