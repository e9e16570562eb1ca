using System.Buffers.Binary;
using System.Text;

namespace Trireme.Api.Models;

/// <summary>Gives equal short texts as one string: names of nodes, images, labels and states stand in thousands of objects.</summary>
/// <remarks>
/// A table of the texts seen last, in which a new one takes the place of another: it needs no care and cannot grow. Threads may race for a place; the loser's string is
/// just not shared.
/// </remarks>
internal static class SharedText
{
    /// <summary>Longer texts are rarely the same.</summary>
    public const int MaxLength = 64;

    private static readonly string?[] s_texts = new string?[8192];

    /// <summary>A string seen lately that has these bytes; null if there is none.</summary>
    /// <param name="utf8">At most <see cref="MaxLength"/> bytes.</param>
    /// <param name="place">Where to <see cref="Keep"/> the string that the caller makes instead.</param>
    public static string? Find(ReadOnlySpan<byte> utf8, out int place)
    {
        place = (int)(Hash(utf8) % (uint)s_texts.Length);
        return s_texts[place] is { } text && Ascii.Equals(utf8, text) ? text : null;
    }

    public static string Keep(int place, string text) => s_texts[place] = text;

    /// <summary>Quick, and no match for whoever chooses the bytes: what is found by it has to be compared.</summary>
    public static uint Hash(ReadOnlySpan<byte> utf8)
    {
        const ulong Prime = 0x9E3779B97F4A7C15;
        var hash = (ulong)utf8.Length * Prime;
        for (; utf8.Length >= sizeof(ulong); utf8 = utf8[sizeof(ulong)..])
        {
            hash = Mix(hash ^ BinaryPrimitives.ReadUInt64LittleEndian(utf8));
        }

        foreach (var b in utf8)
        {
            hash = Mix(hash ^ b);
        }

        return (uint)(hash >> 32);

        static ulong Mix(ulong value)
        {
            value *= Prime;
            return value ^ (value >> 32);
        }
    }
}
