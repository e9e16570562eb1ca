using Trireme.Primitives;

namespace Trireme.Ingress.Scheduling;

/// <summary>A connection whose reads continue on the thread pool, for TLS clients: verification may read files.</summary>
internal sealed class ThreadPoolStream(Stream inner) : UnseekableStream
{
    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        // .NET's client recognizes a stale connection by a read that completes at once.
        var reading = inner.ReadAsync(buffer, cancellationToken);
        return reading.IsCompleted ? reading : PollingThreads.LeaveAfterAsync(reading);
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
        inner.WriteAsync(buffer, cancellationToken);

    public override int Read(byte[] buffer, int offset, int count) => inner.Read(buffer, offset, count);

    public override void Write(byte[] buffer, int offset, int count) => inner.Write(buffer, offset, count);

    protected override void Dispose(bool disposing)
    {
        inner.Dispose();
        base.Dispose(disposing);
    }
}
