using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Owns the text that a node answers with, and fails if it is longer than any true answer.</summary>
internal sealed class BoundedAnswer(Stream answer, string node) : UnseekableStream
{
    public const int MaxBytes = 64 << 10;

    private long _length;

    public override bool CanRead => true;

    public override bool CanWrite => false;

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var count = await answer.ReadAsync(buffer, cancellationToken);
        _length += count;
        return _length <= MaxBytes
            ? count
            : throw new BackupException($"The node {node} gave an answer of more than {MaxBytes >> 10} KiB");
    }

    public override async ValueTask DisposeAsync()
    {
        await answer.DisposeAsync();
        await base.DisposeAsync();
    }
}
