using Microsoft.Win32.SafeHandles;

namespace Trireme.Component.Files;

/// <summary>Receives an export, and writes it to a stream in large blocks.</summary>
public class TreeOutput(Action<ReadOnlyMemory<byte>> write, CancellationToken cancellationToken)
{
    private readonly byte[] _buffer = new byte[256 << 10];
    private int _filled;

    public void Write(ReadOnlySpan<byte> bytes)
    {
        while (bytes.Length > 0)
        {
            var count = Math.Min(bytes.Length, _buffer.Length - _filled);
            bytes[..count].CopyTo(_buffer.AsSpan(_filled));
            Advance(count);
            bytes = bytes[count..];
        }
    }

    /// <summary>Writes exactly this many bytes. If the file has shrunk, the rest is zeros and its stamp outdated.</summary>
    public virtual void Copy(SafeFileHandle file, long offset, long length)
    {
        for (var end = offset + length; offset < end; )
        {
            var free = _buffer.AsSpan(_filled, (int)Math.Min(_buffer.Length - _filled, end - offset));
            var count = RandomAccess.Read(file, free, offset);
            if (count == 0)
            {
                free.Clear();
                count = free.Length;
            }

            offset += count;
            Advance(count);
        }
    }

    public void Flush()
    {
        cancellationToken.ThrowIfCancellationRequested();
        write(_buffer.AsMemory(0, _filled));
        _filled = 0;
    }

    private void Advance(int count)
    {
        _filled += count;
        if (_filled == _buffer.Length)
        {
            Flush();
        }
    }
}
