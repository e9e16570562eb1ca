using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>Owns a stream, and gives each call to it a deadline. Asynchronous only, including disposal.</summary>
internal sealed class GuardedStream(Stream inner, StallGuard guard) : UnseekableStream
{
    // A single flush of gigabytes at the end would look like a stall.
    private const int FlushBytes = 8 << 20;

    private long _unflushed;
    private bool _isStalled;

    public override bool CanRead => inner.CanRead;

    public override bool CanWrite => inner.CanWrite;

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        TransferAsync(stop => inner.ReadAsync(buffer, stop).AsTask(), cancellationToken);

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        await TransferAsync(WriteAndFlushAsync, cancellationToken);

        async Task<int> WriteAndFlushAsync(CancellationToken stop)
        {
            await inner.WriteAsync(buffer, stop);
            _unflushed += buffer.Length;
            if (_unflushed >= FlushBytes && inner is FileStream file)
            {
                DiskSync.Flush(file);
                _unflushed = 0;
            }

            return buffer.Length;
        }
    }

    public override async ValueTask DisposeAsync()
    {
        var closing = guard.CallAsync(inner.Dispose, CancellationToken.None);
        if (!_isStalled)
        {
            await closing;
        }

        await base.DisposeAsync();
    }

    private async ValueTask<int> TransferAsync(
        Func<CancellationToken, Task<int>> transfer,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await guard.RunAsync((_, stop) => transfer(stop), cancellationToken);
        }
        catch (StalledException)
        {
            _isStalled = true;
            throw;
        }
    }
}
