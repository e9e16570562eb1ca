namespace Trireme.Primitives;

/// <summary>The hash FNV-1a of Fowler, Noll and Vo, for formats of others that prescribe it.</summary>
public static class Fnv1a
{
    /// <summary>In 64 bits.</summary>
    public static ulong Hash(ReadOnlySpan<byte> bytes)
    {
        var hash = 0xcbf29ce484222325;
        foreach (var next in bytes)
        {
            hash = unchecked((hash ^ next) * 0x100000001b3);
        }

        return hash;
    }
}
