using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Text;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Serving;

/// <summary>
/// Parses the header by which a TCP load balancer names its client: HAProxy's PROXY protocol, v1 and v2.
/// </summary>
internal static class ProxyProtocol
{
    private const int MaxLine = 107;
    private const int FixedLength = 16;

    private static ReadOnlySpan<byte> Signature => "\r\n\r\n\0\r\nQUIT\n"u8;

    /// <param name="data">The start of a connection.</param>
    /// <param name="length">The length of the header.</param>
    /// <param name="client">Null for the balancer's own connections, such as health checks.</param>
    public static OperationStatus Parse(ReadOnlySpan<byte> data, out int length, out IPEndPoint? client)
    {
        (length, client) = (0, null);
        if (data.StartsWith("PROXY "u8))
        {
            return ParseLine(data, out length, out client);
        }

        if (!data.StartsWith(Signature))
        {
            return Signature.StartsWith(data) || "PROXY "u8.StartsWith(data)
                ? OperationStatus.NeedMoreData
                : OperationStatus.InvalidData;
        }

        length = FixedLength + (data.Length < FixedLength ? 0 : BinaryPrimitives.ReadUInt16BigEndian(data[14..]));
        if (data.Length < length)
        {
            return OperationStatus.NeedMoreData;
        }

        const byte Local = 0x20,
            Proxied = 0x21,
            Unspecified = 0,
            Tcp4 = 0x11,
            Tcp6 = 0x21;
        var addresses = data[FixedLength..length];
        var size = data[13] == Tcp4 ? 4 : 16;
        switch (data[12], data[13])
        {
            case (Local, _) or (Proxied, Unspecified):
                return OperationStatus.Done;
            case (Proxied, Tcp4 or Tcp6) when addresses.Length >= (2 * size) + 4:
                client = new(
                    new IPAddress(addresses[..size]).Canonical(),
                    BinaryPrimitives.ReadUInt16BigEndian(addresses[(2 * size)..])
                );
                return OperationStatus.Done;
            default:
                return OperationStatus.InvalidData;
        }
    }

    private static OperationStatus ParseLine(ReadOnlySpan<byte> data, out int length, out IPEndPoint? client)
    {
        var end = data[..Math.Min(data.Length, MaxLine)].IndexOf("\r\n"u8);
        (length, client) = (end + 2, null);
        if (end < 0)
        {
            return data.Length < MaxLine ? OperationStatus.NeedMoreData : OperationStatus.InvalidData;
        }

        var words = Encoding.Latin1.GetString(data[..end]).Split(' ');
        if (
            words is [_, "TCP4" or "TCP6", var source, _, var sourcePort, _]
            && IPAddress.TryParse(source, out var address)
            && ushort.TryParse(sourcePort, NumberStyles.None, CultureInfo.InvariantCulture, out var port)
        )
        {
            client = new(address.Canonical(), port);
        }

        return client is not null || words[1] == "UNKNOWN" ? OperationStatus.Done : OperationStatus.InvalidData;
    }
}
