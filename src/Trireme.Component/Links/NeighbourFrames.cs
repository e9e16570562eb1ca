using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Trireme.Component.Links;

/// <summary>Ethernet frames by which machines on a link learn where an address is: ARP (RFC 826, RFC 5227) and neighbour discovery (RFC 4861). Pure.</summary>
public static class NeighbourFrames
{
    /// <summary>EtherType of ARP.</summary>
    public const ushort Arp = 0x0806;

    /// <summary>EtherType of IPv6.</summary>
    public const ushort IPv6 = 0x86DD;

    /// <summary>Bytes before a frame's content: receiver, sender, EtherType.</summary>
    public const int Header = 14;

    private const byte Icmp = 58, Solicitation = 135, Advertisement = 136;
    private const int Message = Header + 40;

    /// <summary>The hardware address of everybody.</summary>
    public static ReadOnlySpan<byte> Broadcast => [0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF];

    // Ethernet, IPv4, their lengths, a request.
    private static ReadOnlySpan<byte> ArpRequest => [0, 1, 8, 0, 6, 4, 0, 1];

    private static ReadOnlySpan<byte> AllNodes => [0xFF, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];

    private static ReadOnlySpan<byte> AllNodesHardware => [0x33, 0x33, 0, 0, 0, 1];

    /// <summary>A frame with so many bytes of content, all of them 0.</summary>
    public static byte[] Empty(ReadOnlySpan<byte> to, ReadOnlySpan<byte> from, ushort etherType, int length)
    {
        var frame = new byte[Header + length];
        to.CopyTo(frame);
        from.CopyTo(frame.AsSpan(6));
        BinaryPrimitives.WriteUInt16BigEndian(frame.AsSpan(12), etherType);
        return frame;
    }

    /// <summary>Tells everybody that an address is at this hardware address.</summary>
    public static byte[] Announcement(ReadOnlySpan<byte> hardware, IPAddress address) => address.AddressFamily == AddressFamily.InterNetwork
        ? ArpFrame(Broadcast, hardware, address, [0, 0, 0, 0, 0, 0, .. address.GetAddressBytes()], isReply: false)
        : Advertise(AllNodesHardware, hardware, address, AllNodes, solicited: false);

    /// <summary>The address that a frame asks for; null when it is no question, or one for another machine.</summary>
    public static IPAddress? Asked(ReadOnlySpan<byte> frame, ReadOnlySpan<byte> hardware)
    {
        if (frame.Length < Header + 28 || ((frame[0] & 1) == 0 && !frame.StartsWith(hardware)))
        {
            return null;
        }

        return BinaryPrimitives.ReadUInt16BigEndian(frame[12..]) switch
        {
            // Who asks for an address in its own name announces it.
            Arp when frame[Header..].StartsWith(ArpRequest) && !frame[28..32].SequenceEqual(frame[38..42]) => new IPAddress(frame[38..42]),

            // No router has passed it on, or the hop limit would be less.
            IPv6 when frame.Length >= Message + 24 && (frame[20], frame[21], frame[Message], frame[Message + 1]) == (Icmp, 255, Solicitation, 0) => new IPAddress(frame.Slice(Message + 8, 16)),
            _ => null,
        };
    }

    /// <summary>The answer to a frame that has <see cref="Asked"/> for an address.</summary>
    public static byte[] Answer(ReadOnlySpan<byte> question, ReadOnlySpan<byte> hardware, IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetwork ? ArpFrame(question[22..28], hardware, address, question[22..32], isReply: true)
        : question[22..38].ContainsAnyExcept((byte)0) ? Advertise(question[6..12], hardware, address, question[22..38], solicited: true)
        : Announcement(hardware, address); // he has no address yet, and wants to know whether this one is free

    /// <summary>The group to which questions for an IPv6 address go (RFC 4291, 2.7.1).</summary>
    public static IPAddress SolicitedGroup(IPAddress address) => new([0xFF, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xFF, .. address.GetAddressBytes()[13..]]);

    private static byte[] ArpFrame(ReadOnlySpan<byte> to, ReadOnlySpan<byte> hardware, IPAddress address, ReadOnlySpan<byte> target, bool isReply)
    {
        var frame = Empty(to, hardware, Arp, 28);
        ArpRequest.CopyTo(frame.AsSpan(Header));
        frame[21] = isReply ? (byte)2 : (byte)1;
        hardware.CopyTo(frame.AsSpan(22));
        address.TryWriteBytes(frame.AsSpan(28), out _);
        target.CopyTo(frame.AsSpan(32));
        return frame;
    }

    private static byte[] Advertise(ReadOnlySpan<byte> to, ReadOnlySpan<byte> hardware, IPAddress address, ReadOnlySpan<byte> receiver, bool solicited)
    {
        const byte Length = 32, Solicited = 0x40, Override = 0x20;
        var frame = Empty(to, hardware, IPv6, 40 + Length);
        (frame[Header], frame[19], frame[20], frame[21]) = (0x60, Length, Icmp, 255);
        address.TryWriteBytes(frame.AsSpan(22), out _);
        receiver.CopyTo(frame.AsSpan(38));
        (frame[Message], frame[Message + 4]) = (Advertisement, (byte)(solicited ? Solicited | Override : Override));
        address.TryWriteBytes(frame.AsSpan(Message + 8), out _);
        (frame[Message + 24], frame[Message + 25]) = (2, 1); // the option with the target's hardware address, eight bytes
        hardware.CopyTo(frame.AsSpan(Message + 26));

        // RFC 8200, 8.1: the sum covers both addresses, length and protocol too.
        uint sum = Length + Icmp;
        for (var i = 22; i < frame.Length; i += 2)
        {
            sum += BinaryPrimitives.ReadUInt16BigEndian(frame.AsSpan(i));
        }

        BinaryPrimitives.WriteUInt16BigEndian(frame.AsSpan(Message + 2), (ushort)(ushort.MaxValue - (sum % ushort.MaxValue)));
        return frame;
    }
}
