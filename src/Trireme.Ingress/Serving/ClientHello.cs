using System.Buffers;
using System.Text;

namespace Trireme.Ingress.Serving;

/// <summary>Finds the server name in the first message of a TLS connection (RFC 8446, 4.1.2).</summary>
internal static class ClientHello
{
    private const byte HandshakeRecord = 22;

    /// <param name="data">The start of a connection.</param>
    /// <param name="length">Always 0: whoever answers the handshake needs all of it.</param>
    /// <param name="name">Empty if the client sent none.</param>
    public static OperationStatus Parse(ReadOnlySpan<byte> data, out int length, out string? name)
    {
        (length, name) = (0, "");

        // The message may be split over several records.
        var message = new ArrayBufferWriter<byte>();
        while (data is [HandshakeRecord, ..] && TryTake(ref data, 3, 2, out var fragment))
        {
            message.Write(fragment);
            var joined = message.WrittenSpan;
            if (TryTake(ref joined, 1, 3, out var hello))
            {
                name = NameIn(hello);
                return OperationStatus.Done;
            }
        }

        return data is [] or [HandshakeRecord, ..] ? OperationStatus.NeedMoreData : OperationStatus.InvalidData;
    }

    private static string NameIn(ReadOnlySpan<byte> hello)
    {
        // Version and random, then the session ID, cipher suites and compression methods.
        if (
            !TryTake(ref hello, 34, 1, out _)
            || !TryTake(ref hello, 0, 2, out _)
            || !TryTake(ref hello, 0, 1, out _)
            || !TryTake(ref hello, 0, 2, out var extensions)
        )
        {
            return "";
        }

        while (extensions is [var high, var low, ..] && TryTake(ref extensions, 2, 2, out var extension))
        {
            if ((high, low) is (0, 0) && TryTake(ref extension, 3, 2, out var name) && name.Length <= byte.MaxValue)
            {
                return Encoding.ASCII.GetString(name);
            }
        }

        return "";
    }

    // Skips some bytes, then takes a field that starts with its length.
    private static bool TryTake(
        scoped ref ReadOnlySpan<byte> data,
        int skip,
        int lengthBytes,
        out ReadOnlySpan<byte> value
    )
    {
        value = default;
        var (start, length) = (skip + lengthBytes, 0);
        for (var i = skip; i < start && i < data.Length; i++)
        {
            length = (length << 8) | data[i];
        }

        if (data.Length < start + length)
        {
            return false;
        }

        value = data.Slice(start, length);
        data = data[(start + length)..];
        return true;
    }
}
