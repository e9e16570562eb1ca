using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Owns the response with a node's export, and reads it in the blocks in which the node writes it.</summary>
/// <remarks>TLS yields a few KiB at a time, and a guarded read changes threads for each.</remarks>
internal sealed class ExportBody(Stream response) : UnseekableStream
{
    private const int BlockLength = 256 << 10;

    public override bool CanRead => true;

    public override bool CanWrite => false;

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        response.ReadAtLeastAsync(buffer, Math.Min(buffer.Length, BlockLength), false, cancellationToken);

    protected override void Dispose(bool disposing)
    {
        response.Dispose();
        base.Dispose(disposing);
    }
}
