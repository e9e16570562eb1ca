using System.Net;
using System.Net.NetworkInformation;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Trireme.Primitives;

/// <summary>Lists the IPv4 addresses of this network namespace.</summary>
/// <remarks>
/// For loops that ask every second. <see cref="NetworkInterface"/> also reads the routes, the resolver's settings and
/// several settings of each interface, and a node has one interface for each pod.
/// </remarks>
public static unsafe class IPv4Addresses
{
    private const ushort InetFamily = 2;

    /// <exception cref="NetworkInformationException">The kernel did not answer.</exception>
    public static List<InterfaceAddress> Read()
    {
        if (Libc.GetAddresses(out var first) != 0)
        {
            throw new NetworkInformationException(Marshal.GetLastPInvokeError());
        }

        try
        {
            List<InterfaceAddress> addresses = [];
            for (var entry = (Entry*)first; entry is not null; entry = entry->Next)
            {
                if (entry->Address is not null && entry->Address->Family == InetFamily)
                {
                    // An alias has a label such as eth0:1.
                    var device = Marshal.PtrToStringUTF8(entry->Name)!.Split(':')[0];
                    var prefixLength = entry->Mask is null ? 32 : BitOperations.PopCount(entry->Mask->Address);
                    addresses.Add(new(device, new IPAddress(entry->Address->Address), prefixLength));
                }
            }

            return addresses;
        }
        finally
        {
            Libc.FreeAddresses(first);
        }
    }

    // The start of struct ifaddrs.
    [StructLayout(LayoutKind.Sequential)]
    private struct Entry
    {
        public Entry* Next;
        public nint Name;
        public uint Flags;
        public InetAddress* Address;
        public InetAddress* Mask;
    }

    // The start of struct sockaddr_in.
    [StructLayout(LayoutKind.Sequential)]
    private struct InetAddress
    {
        public ushort Family;
        public ushort Port;
        public uint Address;
    }
}
