using System.Text;

namespace Trireme.Component.Logging;

/// <summary>Reads a log and its rotated copies, and on later calls what has been appended since.</summary>
public sealed class LogFileReader(string path, int? tail, bool follow)
{
    /// <summary>Ends a line that was longer than the buffer.</summary>
    public const string Truncated = " [truncated]";

    private const int BufferBytes = 64 << 10;
    private const int HeadBytes = 256;
    private const int LookAheadLines = 200;

    private byte[]? _head;
    private long _offset;
    private DateTimeOffset? _time;

    public IEnumerable<(DateTimeOffset Time, string Line)> ReadNew()
    {
        using var current = Open(path);
        var head = HeadOf(current);

        // Rotation truncates in place, and the file may have outgrown the old offset already.
        var wasRotated = _head is not null && (current.Length < _offset || !head.AsSpan().StartsWith(_head));
        IEnumerable<(string Text, long End)> rotated = [];
        if (wasRotated)
        {
            using var copy = Open(path + ".1");
            rotated = HeadOf(copy).AsSpan().StartsWith(_head) ? LinesOf(path + ".1", _offset) : [];
            _offset = 0;
        }
        else if (_head is null)
        {
            var wanted = tail ?? 0;
            _offset = tail is null ? 0 : StartOfLast(current, ref wanted);
            for (var number = 1; File.Exists($"{path}.{number}"); number++)
            {
                using var copy = Open($"{path}.{number}");
                rotated = LinesOf($"{path}.{number}", tail is null ? 0 : StartOfLast(copy, ref wanted)).Concat(rotated);
            }
        }

        _head = head;
        _time ??= rotated
            .Concat(Lines(current, _offset, withPartial: true))
            .Take(LookAheadLines)
            .Select(line => LogTimestamp.Of(line.Text))
            .FirstOrDefault(time => time is not null);
        var written = new DateTimeOffset(File.GetLastWriteTimeUtc(path));
        foreach (var (text, _) in rotated)
        {
            _time = LogTimestamp.Of(text) ?? _time;
            yield return (_time ?? written, text);
        }

        foreach (var (text, end) in Lines(current, _offset, withPartial: !follow))
        {
            _offset = end;
            _time = LogTimestamp.Of(text) ?? _time;
            yield return (_time ?? written, text);
        }
    }

    private static Stream Open(string file)
    {
        try
        {
            return new FileStream(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, bufferSize: 0);
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            return Stream.Null;
        }
    }

    private static byte[] HeadOf(Stream file)
    {
        var head = new byte[HeadBytes];
        return head[..ReadAt(file, 0, head)];
    }

    private static int ReadAt(Stream file, long offset, Span<byte> buffer)
    {
        file.Position = offset;
        return file.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false);
    }

    /// <summary>Finds where the last non-empty lines begin, and subtracts those that the file has.</summary>
    private static long StartOfLast(Stream file, ref int lines)
    {
        var length = file.Length;
        if (lines == 0 || length == 0)
        {
            return length;
        }

        var buffer = new byte[BufferBytes];
        var lineEnd = length - 1;
        for (var end = length - 1; end > 0; end -= BufferBytes)
        {
            var start = Math.Max(0, end - BufferBytes);
            var block = buffer.AsSpan(0, ReadAt(file, start, buffer.AsSpan(0, (int)(end - start))));
            while (block.LastIndexOf((byte)'\n') is >= 0 and var index)
            {
                var isEmpty = start + index + 1 == lineEnd;
                lineEnd = start + index;
                if (!isEmpty && --lines == 0)
                {
                    return start + index + 1;
                }

                block = block[..index];
            }
        }

        lines--;
        return 0;
    }

    private static IEnumerable<(string Text, long End)> LinesOf(string name, long offset)
    {
        using var file = Open(name);
        foreach (var line in Lines(file, offset, withPartial: true))
        {
            yield return line;
        }
    }

    private static IEnumerable<(string Text, long End)> Lines(Stream file, long offset, bool withPartial)
    {
        // Stops at the present length, so that a busy log cannot keep the others waiting.
        var length = file.Length;
        var buffer = new byte[Math.Clamp(length - offset, 0, BufferBytes)];
        string? overlong = null;
        while (offset < length && ReadAt(file, offset, buffer) is > 0 and var count)
        {
            var start = 0;
            while (Array.IndexOf(buffer, (byte)'\n', start, count - start) is >= 0 and var end)
            {
                yield return (overlong ?? Decode(buffer.AsSpan(start..end)), offset + end + 1);
                overlong = null;
                start = end + 1;
            }

            if (start == 0)
            {
                overlong ??= Decode(buffer.AsSpan(0, count)) + (count == BufferBytes ? Truncated : "");
                start = count;
            }

            offset += start;
        }

        if (overlong is not null && withPartial)
        {
            yield return (overlong, offset);
        }
    }

    // A power failure leaves NUL bytes where the last lines were.
    private static string Decode(ReadOnlySpan<byte> line) => Encoding.UTF8.GetString(line).Trim('\0', '\r', '\uFEFF');
}
