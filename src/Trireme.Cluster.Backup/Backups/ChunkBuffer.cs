namespace Trireme.Cluster.Backups;

/// <summary>A buffer that counts against the budget of its <see cref="ChunkBuffers"/> until it is given back.</summary>
internal sealed class ChunkBuffer(ChunkBuffers lender, byte[] bytes) : IDisposable
{
    private bool _isReturned;

    public byte[] Bytes => bytes;

    /// <summary>An empty stream that writes to the buffer.</summary>
    public MemoryStream OpenStream()
    {
        var stream = new MemoryStream(bytes, 0, bytes.Length, writable: true, publiclyVisible: true);
        stream.SetLength(0);
        return stream;
    }

    /// <summary>Lets others use it. Not after a failure: a call that was abandoned may still use the buffer.</summary>
    public void Recycle() => Return(isReusable: true);

    public void Dispose() => Return(isReusable: false);

    private void Return(bool isReusable)
    {
        if (!Interlocked.Exchange(ref _isReturned, true))
        {
            lender.Return(bytes, isReusable);
        }
    }
}
