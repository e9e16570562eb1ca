using System.Runtime.InteropServices;
using System.Text;

namespace Trireme.Api.Models;

/// <summary>The fields of an object that are read; all others are passed over. For those who hold many objects and look at little of each.</summary>
/// <remarks>
/// <para>
/// Written as the names of the fields, and in braces those of their parts: <c>metadata{name labels} spec{nodeName containers[]{name resources}}</c>. A field without
/// braces is read whole, <c>[]</c> stands behind a list of objects. Of a map the braces name the keys.
/// </para>
/// <para>
/// An object that was read in part cannot be written nor cloned: that would erase the rest. Its whole fields can; their lists and maps may be those of
/// other objects too, and must not be changed. A map that was read in part refuses to be asked for another
/// key. What no one guards at run time is a property that stays null because it was passed over: tests do, which compare the properties that a program reads with its projections.
/// </para>
/// </remarks>
public sealed class Projection
{
    private readonly List<(byte[] Name, Projection? Parts)> _fields = [];
    private readonly Lazy<MapKeys> _keys;
    private object? _emptyMap;

    private Projection(Projection? parent, int depth)
    {
        Parent = parent;
        Depth = depth;
        _keys = new Lazy<MapKeys>(() => new MapKeys(Fields.Select(f => f.Name)));
    }

    /// <summary>The names, each with its parts, or with null if it is read whole.</summary>
    public IEnumerable<(string Name, Projection? Parts)> Fields => _fields.Select(f => (Encoding.UTF8.GetString(f.Name), f.Parts));

    /// <summary>The object in which this one is a field; null for the outermost.</summary>
    internal Projection? Parent { get; }

    /// <summary>See <see cref="Then"/>.</summary>
    internal Delegate? Trim { get; private set; }

    /// <summary>How deep in the JSON of the whole object the names stand.</summary>
    internal int Depth { get; }

    /// <summary>Reads a projection as it is written.</summary>
    /// <exception cref="FormatException">The braces do not match.</exception>
    public static Projection Parse(string fields)
    {
        var root = new Projection(null, 1);
        var current = root;
        var words = fields.Replace("{", " { ", StringComparison.Ordinal).Replace("}", " } ", StringComparison.Ordinal)
            .Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        for (var i = 0; i < words.Length; i++)
        {
            if (words[i] == "}")
            {
                current = current.Parent ?? throw new FormatException($"Too many closing braces in {fields}");
                continue;
            }

            var isList = words[i].EndsWith("[]", StringComparison.Ordinal);
            var name = Encoding.UTF8.GetBytes(isList ? words[i][..^2] : words[i]);
            if (i + 1 < words.Length && words[i + 1] == "{")
            {
                var parts = new Projection(current, current.Depth + (isList ? 2 : 1));
                current._fields.Add((name, parts));
                current = parts;
                i++;
            }
            else
            {
                current._fields.Add((name, null));
            }
        }

        return current == root ? root : throw new FormatException($"A brace is not closed in {fields}");
    }

    /// <summary>Lets somebody take away from each object, right after it was read, what no names of fields can say.</summary>
    /// <returns>This projection.</returns>
    public Projection Then<T>(Action<T> trim)
    {
        Trim = trim;
        return this;
    }

    /// <summary>Whether a field is read.</summary>
    /// <param name="name">Its name in the JSON.</param>
    /// <param name="parts">The parts that are read; null for the whole field.</param>
    internal bool Has(ReadOnlySpan<byte> name, out Projection? parts)
    {
        foreach (ref var field in CollectionsMarshal.AsSpan(_fields))
        {
            if (name.SequenceEqual(field.Name))
            {
                parts = field.Parts;
                return true;
            }
        }

        parts = null;
        return false;
    }

    /// <summary>A map that throws when it is asked for a key that was passed over.</summary>
    internal Dictionary<string, T> NewMap<T>() => new(_keys.Value);

    /// <summary>The same map for all objects that have none of the keys: most, and it is never changed, as nothing is that was read in part.</summary>
    internal Dictionary<string, T> EmptyMap<T>() =>
        (Dictionary<string, T>)(_emptyMap ??= new Dictionary<string, T>(1, _keys.Value)); // with room for one, or it would not look at the key

    /// <summary>Compares keys, after it has seen to it that they are among those that were read.</summary>
    private sealed class MapKeys(IEnumerable<string> keys) : IEqualityComparer<string>
    {
        private readonly HashSet<string> _keys = new(keys, StringComparer.Ordinal);

        public bool Equals(string? x, string? y) => string.Equals(x, y, StringComparison.Ordinal);

        public int GetHashCode(string obj) => _keys.Contains(obj)
            ? obj.GetHashCode(StringComparison.Ordinal)
            : throw new InvalidOperationException($"\"{obj}\" was skipped when the object was read: its projection must name it");
    }
}
