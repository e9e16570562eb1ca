using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Trireme.Proxy.Policies;

/// <summary>An address of either family as a number.</summary>
internal readonly record struct Address(bool IsV6, UInt128 Number)
{
    /// <summary>What the names of sets for its family end with.</summary>
    public string Family => IsV6 ? "6" : "4";

    public static Address Of(IPAddress address) => address.AddressFamily == AddressFamily.InterNetworkV6
        ? new Address(true, BinaryPrimitives.ReadUInt128BigEndian(address.GetAddressBytes()))
        : new Address(false, BinaryPrimitives.ReadUInt32BigEndian(address.GetAddressBytes()));

    /// <summary>For nft: IPv6 with all eight groups, the one form that has no special cases.</summary>
    public override string ToString()
    {
        var number = Number;
        return IsV6
            ? string.Join(':', Enumerable.Range(0, 8).Select(i => ((ushort)(number >> (112 - (16 * i)))).ToString("x", CultureInfo.InvariantCulture)))
            : string.Create(CultureInfo.InvariantCulture, $"{(byte)(number >> 24)}.{(byte)(number >> 16)}.{(byte)(number >> 8)}.{(byte)number}");
    }
}

/// <summary>Addresses from the first to the last, both included.</summary>
internal readonly record struct AddressRange(bool IsV6, UInt128 First, UInt128 Last)
{
    public static AddressRange Of(Address address) => new(address.IsV6, address.Number, address.Number);

    public static AddressRange Of(IPNetwork network)
    {
        var first = Address.Of(network.BaseAddress);
        var free = (first.IsV6 ? 128 : 32) - network.PrefixLength;
        return new AddressRange(first.IsV6, first.Number, first.Number | (free == 128 ? UInt128.MaxValue : (UInt128.One << free) - 1));
    }

    public bool Contains(Address address) => address.IsV6 == IsV6 && First <= address.Number && address.Number <= Last;

    /// <summary>For nft.</summary>
    public override string ToString() => First == Last ? $"{new Address(IsV6, First)}" : $"{new Address(IsV6, First)}-{new Address(IsV6, Last)}";
}

/// <summary>A set of addresses as ranges that are in order and do not touch: the kernel takes none that overlap. Immutable.</summary>
internal sealed class AddressSet
{
    private static readonly Comparer<AddressRange> s_apart = Comparer<AddressRange>.Create((x, y) => x.IsV6 != y.IsV6 ? x.IsV6.CompareTo(y.IsV6) : x.Last < y.First ? -1 : x.First > y.Last ? 1 : 0);

    private readonly List<AddressRange> _ranges = [];

    public AddressSet(IEnumerable<AddressRange> ranges)
    {
        foreach (var range in ranges.OrderBy(r => r.IsV6).ThenBy(r => r.First))
        {
            if (_ranges is [.., var last] && last.IsV6 == range.IsV6 && (range.First <= last.Last || range.First - 1 == last.Last))
            {
                _ranges[^1] = last with { Last = UInt128.Max(last.Last, range.Last) };
            }
            else
            {
                _ranges.Add(range);
            }
        }
    }

    public static AddressSet None { get; } = new([]);

    public IReadOnlyList<AddressRange> Ranges => _ranges;

    public bool Contains(Address address) => _ranges.BinarySearch(AddressRange.Of(address), s_apart) >= 0;

    public AddressSet With(IEnumerable<Address> more) => new(_ranges.Concat(more.Select(AddressRange.Of)));

    public AddressSet Without(AddressSet holes) => new(_ranges.SelectMany(holes.Around));

    /// <summary>What is left of a range when these are taken out.</summary>
    private IEnumerable<AddressRange> Around(AddressRange range)
    {
        var found = _ranges.BinarySearch(range with { Last = range.First }, s_apart);
        for (var i = found < 0 ? ~found : found; i < _ranges.Count && s_apart.Compare(_ranges[i], range) == 0; i++)
        {
            if (_ranges[i].First > range.First)
            {
                yield return range with { Last = _ranges[i].First - 1 };
            }

            if (_ranges[i].Last >= range.Last)
            {
                yield break;
            }

            range = range with { First = _ranges[i].Last + 1 };
        }

        yield return range;
    }
}
