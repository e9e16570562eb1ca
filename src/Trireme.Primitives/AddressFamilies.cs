using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Trireme.Primitives;

/// <summary>Names and arithmetic that are the same for IPv4 and IPv6.</summary>
public static class AddressFamilies
{
    /// <summary>The family of a range's addresses.</summary>
    public static AddressFamily Family(this IPNetwork range) => range.BaseAddress.AddressFamily;

    /// <summary><c>IPv4</c> or <c>IPv6</c>.</summary>
    public static string Name(this AddressFamily family) => family == AddressFamily.InterNetworkV6 ? "IPv6" : "IPv4";

    /// <summary>The one of the two that it is not.</summary>
    public static AddressFamily Other(this AddressFamily family) => family == AddressFamily.InterNetworkV6 ? AddressFamily.InterNetwork : AddressFamily.InterNetworkV6;

    /// <summary>The address that stands for none in particular: <c>0.0.0.0</c> or <c>::</c>.</summary>
    public static IPAddress Unspecified(this AddressFamily family) => family == AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any;

    /// <summary>Length of an address in bits.</summary>
    public static int Bits(this AddressFamily family) => family == AddressFamily.InterNetworkV6 ? 128 : 32;

    /// <summary>An address as a number, for comparing and counting within its family.</summary>
    public static UInt128 Number(this IPAddress address)
    {
        Span<byte> bytes = stackalloc byte[16];
        address.TryWriteBytes(bytes, out var length);
        return length == 4 ? BinaryPrimitives.ReadUInt32BigEndian(bytes) : BinaryPrimitives.ReadUInt128BigEndian(bytes);
    }

    /// <summary>How far the last address of a range is from its first.</summary>
    public static UInt128 LastOffset(this IPNetwork range) => range.Family().Bits() - range.PrefixLength is var bits and > 0 ? UInt128.MaxValue >> (128 - bits) : 0;

    /// <summary>The address so many after the first of a range.</summary>
    public static IPAddress At(this IPNetwork range, UInt128 offset)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, range.BaseAddress.Number() + offset);
        return new IPAddress(bytes[^(range.Family().Bits() / 8)..]);
    }
}
