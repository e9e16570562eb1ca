using System.Text;

namespace Trireme.Cluster.Diagnostics;

/// <summary>Reads a log and its rotated copy, and on later calls what has been appended since.</summary>
internal sealed class LogFileReader(string path, int? tail, bool follow)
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
        using var rotated = _head is null || wasRotated ? Open(path + ".1") : Stream.Null;
        var rotatedOffset = 0L;
        if (wasRotated)
        {
            rotatedOffset = HeadOf(rotated).AsSpan().StartsWith(_head) ? _offset : rotated.Length;
            _offset = 0;
        }
        else if (_head is null && tail is { } wanted)
        {
            _offset = StartOfLast(current, ref wanted);
            rotatedOffset = StartOfLast(rotated, ref wanted);
        }

        _head = head;
        _time ??= Lines(rotated, rotatedOffset, withPartial: true)
            .Concat(Lines(current, _offset, withPartial: true))
            .Take(LookAheadLines)
            .Select(line => LogTimestamp.Of(line.Text))
            .FirstOrDefault(time => time is not null);
        var written = new DateTimeOffset(File.GetLastWriteTimeUtc(path));
        foreach (var (text, _) in Lines(rotated, rotatedOffset, withPartial: true))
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

    /// <summary>Finds where the last lines begin, and subtracts those that the file has.</summary>
    private static long StartOfLast(Stream file, ref int lines)
    {
        var length = file.Length;
        if (lines == 0 || length == 0)
        {
            return length;
        }

        var buffer = new byte[BufferBytes];
        for (var end = length - 1; end > 0; end -= BufferBytes)
        {
            var start = Math.Max(0, end - BufferBytes);
            var block = buffer.AsSpan(0, ReadAt(file, start, buffer.AsSpan(0, (int)(end - start))));
            while (block.LastIndexOf((byte)'\n') is >= 0 and var index)
            {
                if (--lines == 0)
                {
                    return start + index + 1;
                }

                block = block[..index];
            }
        }

        lines--;
        return 0;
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
