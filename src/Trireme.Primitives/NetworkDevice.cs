using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Trireme.Primitives;

/// <summary>A network interface of this network namespace.</summary>
/// <remarks>
/// <see cref="NetworkInterface"/> damages its own list when an interface goes while it is read, as a pod's does. It
/// also reads the routes and several settings of each interface, and a node has one interface for each pod.
/// </remarks>
public sealed class NetworkDevice
{
    private const ushort InetFamily = 2;
    private const ushort Inet6Family = 10;
    private const ushort PacketFamily = 17;
    private const uint UpAndRunning = 0x41;
    private const uint Loopback = 0x8;

    private readonly List<InterfaceAddress> _addresses = [];
    private readonly uint _flags;

    private NetworkDevice(string name, uint flags) => (Name, _flags) = (name, flags);

    public string Name { get; }

    /// <summary>Its number; 0 if it has no hardware address.</summary>
    public int Index { get; private set; }

    public PhysicalAddress Hardware { get; private set; } = PhysicalAddress.None;

    public bool IsUp => (_flags & UpAndRunning) == UpAndRunning;

    public bool IsLoopback => (_flags & Loopback) != 0;

    /// <summary>All of them, also loopback and link-local ones.</summary>
    public IReadOnlyList<InterfaceAddress> Addresses => _addresses;

    /// <exception cref="NetworkInformationException">The kernel did not answer.</exception>
    public static unsafe List<NetworkDevice> All()
    {
        if (Libc.GetAddresses(out var first) != 0)
        {
            throw new NetworkInformationException(Marshal.GetLastPInvokeError());
        }

        try
        {
            OrderedDictionary<string, NetworkDevice> devices = [];
            for (var entry = (Entry*)first; entry is not null; entry = entry->Next)
            {
                // An alias has a label such as eth0:1.
                var name = (Marshal.PtrToStringUTF8(entry->Name) ?? "").Split(':')[0];
                if (!devices.TryGetValue(name, out var device))
                {
                    devices[name] = device = new NetworkDevice(name, entry->Flags);
                }

                if (entry->Address is not null)
                {
                    device.Add(entry->Address, entry->Mask);
                }
            }

            return [.. devices.Values];
        }
        finally
        {
            Libc.FreeAddresses(first);
        }
    }

    /// <inheritdoc cref="All"/>
    public static List<InterfaceAddress> AllAddresses() => [.. All().SelectMany(device => device.Addresses)];

    /// <inheritdoc cref="All"/>
    public static List<InterfaceAddress> IPv4Addresses() =>
        AllAddresses().FindAll(own => own.Address.AddressFamily == AddressFamily.InterNetwork);

    // The offsets are those of struct sockaddr_in, sockaddr_in6 and sockaddr_ll.
    private unsafe void Add(byte* address, byte* mask)
    {
        switch (*(ushort*)address)
        {
            case InetFamily:
                var four = new IPAddress(new ReadOnlySpan<byte>(address + 4, 4));
                _addresses.Add(new(Name, four, mask is null ? 32 : CountBits(new(mask + 4, 4))));
                break;
            case Inet6Family:
                var six = new IPAddress(new ReadOnlySpan<byte>(address + 8, 16), scopeid: *(uint*)(address + 24));
                _addresses.Add(new(Name, six, mask is null ? 128 : CountBits(new(mask + 8, 16))));
                break;
            case PacketFamily:
                Index = *(int*)(address + 4);
                Hardware = new PhysicalAddress(new ReadOnlySpan<byte>(address + 12, address[11]).ToArray());
                break;
        }
    }

    private static int CountBits(ReadOnlySpan<byte> mask) => mask.ToArray().Sum(part => BitOperations.PopCount(part));

    // The start of struct ifaddrs.
    [StructLayout(LayoutKind.Sequential)]
    private unsafe struct Entry
    {
        public Entry* Next;
        public nint Name;
        public uint Flags;
        public byte* Address;
        public byte* Mask;
    }
}
