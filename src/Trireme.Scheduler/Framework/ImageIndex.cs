using System.Runtime.InteropServices;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Scheduler.Framework;

/// <summary>Which nodes of a snapshot have an image, by each of its names.</summary>
internal sealed class ImageIndex
{
    private readonly Dictionary<string, Dictionary<NodeInfo, long>> _sizes = new(StringComparer.Ordinal);

    /// <summary>Its size in bytes by the nodes that have it; null when none has.</summary>
    public Dictionary<NodeInfo, long>? Sizes(string name) => _sizes.GetValueOrDefault(name);

    /// <summary>The node reports other images; null for a node that was not there, or is gone.</summary>
    public void Change(NodeInfo node, Node? before, Node? after)
    {
        foreach (var (name, _) in ImagesOf(before))
        {
            if (_sizes.TryGetValue(name, out var sizes) && sizes.Remove(node) && sizes.Count == 0)
            {
                _sizes.Remove(name);
            }
        }

        foreach (var (name, size) in ImagesOf(after))
        {
            (CollectionsMarshal.GetValueRefOrAddDefault(_sizes, name, out _) ??= [])[node] = size;
        }
    }

    private static IEnumerable<(string Name, long Size)> ImagesOf(Node? node) =>
        (node?.Status?.Images ?? []).SelectMany(image => image.Names ?? [], (image, name) => (name, image.SizeBytes));
}
