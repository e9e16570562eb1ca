using Trireme.Primitives;

namespace Trireme.Api.Documents;

/// <summary>Base64 as Go reads it: line breaks mean nothing, any other stranger is an error, padding is a must (RFC 4648, section 4).</summary>
internal static class GoBase64
{
    /// <summary>Brings base64 into the one form that every reader takes: without line breaks, unused bits zero.</summary>
    /// <param name="text">The text.</param>
    /// <param name="canonical">The same bytes; the same string when it was in that form.</param>
    /// <param name="fault">Index of what is wrong, as Go tells it.</param>
    public static bool TryCanonical(string text, out string canonical, out int fault)
    {
        canonical = text;
        if (text.AsSpan().IndexOfAny('\r', '\n') < 0 && System.Buffers.Text.Base64.IsValid(text) && text.AsSpan().IndexOfAny(' ', '\t') < 0)
        {
            canonical = Base64Text.ClearUnusedBits(text);
            fault = -1;
            return true;
        }

        fault = FaultIn(text);
        if (fault >= 0)
        {
            return false;
        }

        canonical = Base64Text.ClearUnusedBits(text.Replace("\r", "", StringComparison.Ordinal).Replace("\n", "", StringComparison.Ordinal));
        return true;
    }

    /// <summary>Index of the first fault; -1 when there is none.</summary>
    private static int FaultIn(string text)
    {
        var inGroup = 0;
        for (var i = 0; i < text.Length; i++)
        {
            if (text[i] is '\r' or '\n')
            {
                continue;
            }

            if (text[i] == '=')
            {
                return inGroup < 2 ? i : FaultInPadding(text, i, inGroup);
            }

            if (!char.IsAsciiLetterOrDigit(text[i]) && text[i] is not ('+' or '/'))
            {
                return i;
            }

            inGroup = (inGroup + 1) % 4;
        }

        return inGroup == 0 ? -1 : text.Length - inGroup;
    }

    private static int FaultInPadding(string text, int first, int inGroup)
    {
        var next = AfterBreaks(text, first + 1);
        if (inGroup == 2)
        {
            if (next == text.Length)
            {
                return next;
            }

            if (text[next] != '=')
            {
                return next - 1;
            }

            next = AfterBreaks(text, next + 1);
        }

        return next < text.Length ? next : -1;
    }

    private static int AfterBreaks(string text, int index)
    {
        while (index < text.Length && text[index] is '\r' or '\n')
        {
            index++;
        }

        return index;
    }
}
