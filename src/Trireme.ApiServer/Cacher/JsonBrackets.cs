using System.Numerics;
using System.Runtime.Intrinsics;

namespace Trireme.ApiServer.Cacher;

/// <summary>Finds the end of a JSON object or array by its brackets and quotes alone, 32 bytes at a time. Whether what stands between them is JSON is not asked.</summary>
/// <remarks>The masks are those of Langdale and Lemire, "Parsing gigabytes of JSON per second".</remarks>
internal static class JsonBrackets
{
    private const int Width = 32;

    /// <summary>The position of the bracket that closes the one with which <paramref name="json"/> begins; -1 when none does.</summary>
    public static int Closing(ReadOnlySpan<byte> json)
    {
        var depth = 0;
        var beginsInString = 0u; // all bits or none
        var beginsEscaped = false;
        for (var at = 0; at < json.Length; at += Width)
        {
            var block = json.Length - at >= Width ? Vector256.Create(json.Slice(at, Width)) : Padded(json[at..]);

            // The parity of the quotes up to each byte says whether it is in a string.
            var inString = Find(block, '"') & ~Escaped(Find(block, '\\'), ref beginsEscaped);
            inString ^= inString << 1;
            inString ^= inString << 2;
            inString ^= inString << 4;
            inString ^= inString << 8;
            inString ^= inString << 16;
            inString ^= beginsInString;
            beginsInString = (uint)((int)inString >> 31);

            // Square brackets differ from braces in this bit only.
            var braces = block | Vector256.Create((byte)0x20);
            var (opening, closing) = (Find(braces, '{') & ~inString, Find(braces, '}') & ~inString);
            if (BitOperations.PopCount(closing) < depth)
            {
                depth += BitOperations.PopCount(opening) - BitOperations.PopCount(closing);
                continue;
            }

            for (var left = opening | closing; left != 0; left &= left - 1)
            {
                var position = BitOperations.TrailingZeroCount(left);
                depth += (2 * (int)((opening >> position) & 1)) - 1;
                if (depth == 0)
                {
                    return at + position;
                }
            }
        }

        return -1;
    }

    private static uint Find(Vector256<byte> block, char character) => Vector256.Equals(block, Vector256.Create((byte)character)).ExtractMostSignificantBits();

    /// <summary>The bytes behind a backslash that is not itself such a byte.</summary>
    /// <param name="backslashes">Of this block.</param>
    /// <param name="first">Whether the first byte is one: of this block, and afterwards of the next.</param>
    private static uint Escaped(uint backslashes, ref bool first)
    {
        var escaped = first ? 1UL : 0;
        for (var left = backslashes & ~escaped; left != 0; left &= (left - 1) & ~escaped)
        {
            escaped |= 2UL << BitOperations.TrailingZeroCount(left);
        }

        first = escaped >> Width != 0;
        return (uint)escaped;
    }

    private static Vector256<byte> Padded(ReadOnlySpan<byte> rest)
    {
        Span<byte> block = stackalloc byte[Width];
        block.Clear();
        rest.CopyTo(block);
        return Vector256.Create<byte>(block);
    }
}
