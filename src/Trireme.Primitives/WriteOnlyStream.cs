namespace Trireme.Primitives;

/// <summary>A stream that only takes: what a subclass says of writing is all there is to say. Reading throws <see cref="NotSupportedException"/>.</summary>
public abstract class WriteOnlyStream : UnseekableStream
{
    public sealed override bool CanRead => false;

    public sealed override bool CanWrite => true;

    public sealed override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public abstract override void Write(ReadOnlySpan<byte> buffer);

    public sealed override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Write(buffer.Span);
        return ValueTask.CompletedTask;
    }

    public sealed override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();
}
