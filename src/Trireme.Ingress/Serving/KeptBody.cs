using System.Buffers;
using Trireme.Primitives;

namespace Trireme.Ingress.Serving;

/// <summary>The body of a request, of which a copy is kept while it is read, if it is small.</summary>
internal sealed class KeptBody(Stream body) : UnseekableStream
{
    public const int MaxBytes = 64 << 10;

    private ArrayBufferWriter<byte>? _copy = new();
    private volatile bool _hasEnded;

    /// <summary>Null unless it was read to its end and is small.</summary>
    public ReadOnlyMemory<byte>? Whole => _hasEnded ? _copy?.WrittenMemory : null;

    public override bool CanRead => true;

    public override bool CanWrite => false;

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var read = await body.ReadAsync(buffer, cancellationToken);
        _copy = _copy?.WrittenCount + read <= MaxBytes ? _copy : null;
        _copy?.Write(buffer.Span[..read]);
        _hasEnded |= read == 0 && !buffer.IsEmpty;
        return read;
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) => ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    /// <summary>Gives a request a body that can be sent any number of times, with the headers of the one that it had.</summary>
    public static void Attach(ReadOnlyMemory<byte> whole, HttpRequestMessage request)
    {
        var content = new ReadOnlyMemoryContent(whole);
        foreach (var (name, values) in (request.Content ?? content).Headers.NonValidated.ToList())
        {
            content.Headers.TryAddWithoutValidation(name, values);
        }

        request.Content = content;
    }
}
