using System.Globalization;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Component.Resources;

/// <summary>Reads files of /proc and /sys, which can vanish at any moment.</summary>
public static class KernelFile
{
    /// <summary>The file's text; empty when it cannot be read.</summary>
    public static string Text(string path)
    {
        using var file = Open(path);
        return Text(file);
    }

    /// <summary>Opens a file for repeated reads. The handle is invalid if that fails.</summary>
    /// <remarks>.NET also locks and stats the file, and throws if it is missing. Polls cannot afford that.</remarks>
    public static SafeFileHandle Open(string path)
    {
        const int ReadOnlyCloseOnExec = 0x80000;
        return new(OperatingSystem.IsLinux() ? Libc.Open(path, ReadOnlyCloseOnExec) : -1, ownsHandle: true);
    }

    /// <summary>The current text of an open file; empty when it cannot be read.</summary>
    public static string Text(SafeFileHandle file)
    {
        if (file.IsInvalid)
        {
            return "";
        }

        try
        {
            // Nearly all files fit, so that a poll allocates only its result.
            Span<byte> text = stackalloc byte[8192];
            var length = 0;
            while (RandomAccess.Read(file, text[length..], length) is > 0 and var count)
            {
                length += count;
                if (length == text.Length)
                {
                    var larger = new byte[2 * length];
                    text.CopyTo(larger);
                    text = larger;
                }
            }

            return Encoding.UTF8.GetString(text[Ascii.Trim(text[..length])]);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    /// <summary>The number in a file; null when it is missing or holds a word such as <c>max</c>.</summary>
    public static long? Number(string path) => Parse(Text(path));

    /// <summary>The number after a key, in text with one <c>KEY NUMBER [UNIT]</c> per line.</summary>
    public static long? Field(string text, string key)
    {
        foreach (var line in text.AsSpan().EnumerateLines())
        {
            if (line.StartsWith(key, StringComparison.Ordinal) && line[key.Length..] is [' ', .. var rest])
            {
                var value = rest.TrimStart();
                var end = value.IndexOf(' ');
                return Parse(end < 0 ? value : value[..end]);
            }
        }

        return null;
    }

    private static long? Parse(ReadOnlySpan<char> text) =>
        long.TryParse(text, CultureInfo.InvariantCulture, out var value) ? value : null;
}
