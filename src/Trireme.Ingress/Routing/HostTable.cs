using System.Diagnostics.CodeAnalysis;

namespace Trireme.Ingress.Routing;

/// <summary>Values by host name: <c>a.example.com</c>, <c>*.example.com</c>, or the empty name for all. Not changed once it is read.</summary>
/// <param name="ofIngress">Whether a star stands for exactly one label, as in an Ingress; in Gateway API it stands for one or more.</param>
internal sealed class HostTable<T>(bool ofIngress = false)
    where T : class
{
    // Wildcards without their star: what follows a dot of a host can be looked up as it stands.
    private readonly Dictionary<string, T> _values = new(StringComparer.OrdinalIgnoreCase);

    public bool OfIngress => ofIngress;

    public IEnumerable<T> Values => _values.Values;

    /// <summary>The first for a name stays.</summary>
    public void Add(string name, T value) => _values.TryAdd(name.TrimStart('*'), value);

    /// <summary>That of the most exact name.</summary>
    public T? Find(ReadOnlySpan<char> host)
    {
        var place = 0;
        return TryNext(host, ref place, out var value) ? value : null;
    }

    /// <summary>Goes through those that fit, the most exact first; <paramref name="place"/> begins as 0.</summary>
    public bool TryNext(ReadOnlySpan<char> host, ref int place, [NotNullWhen(true)] out T? value)
    {
        var lookup = _values.GetAlternateLookup<ReadOnlySpan<char>>();
        while (place <= host.Length)
        {
            var name = host[place..];
            var dot = name.IsEmpty || (ofIngress && place > 0) ? -1 : name[1..].IndexOf('.');
            place = name.IsEmpty ? place + 1 : dot < 0 ? host.Length : place + 1 + dot;
            if (lookup.TryGetValue(name, out value))
            {
                return true;
            }
        }

        value = null;
        return false;
    }
}
