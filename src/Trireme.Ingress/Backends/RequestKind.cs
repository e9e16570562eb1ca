using System.Buffers;

namespace Trireme.Ingress.Backends;

/// <summary>Sorts requests into a fixed number of kinds, so that replicas are compared on similar work.</summary>
internal static class RequestKind
{
    /// <summary>A set of kinds fits in a <see cref="ulong"/>.</summary>
    public const int Count = 64;

    // ContainsAnyInRange allocates until the JIT has optimized it.
    private static readonly SearchValues<char> s_digits = SearchValues.Create("0123456789");

    /// <summary>Hashes the method, the path and the names in the query. Parts with digits are taken for IDs.</summary>
    public static int Of(string method, ReadOnlySpan<char> path, ReadOnlySpan<char> query)
    {
        var hash = Add(0, method);
        foreach (var segment in path.Split('/'))
        {
            hash = Add(hash, path[segment]);
        }

        foreach (var range in query.Split('&'))
        {
            var parameter = query[range];
            hash = Add(hash, parameter.IndexOf('=') is >= 0 and var end ? parameter[..end] : parameter);
        }

        return (int)((hash >> 16) % Count);
    }

    public static ulong SetOf(int kind) => 1UL << kind;

    public static bool IsIn(int kind, ulong set) => (set & SetOf(kind)) != 0;

    private static uint Add(uint hash, ReadOnlySpan<char> part)
    {
        foreach (var character in part.ContainsAny(s_digits) ? "0" : part)
        {
            hash = unchecked((hash ^ character) * 2654435761);
        }

        return hash;
    }
}
