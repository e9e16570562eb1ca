using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Trireme.TestKit.Network;

/// <summary>Sockets that send and hear single packets of any protocol, also of those that .NET or the kernel do not speak; needs root.</summary>
public static partial class RawSocket
{
    private const int RawAndClosedOnExec = 3 | 0x80000; // SOCK_RAW | SOCK_CLOEXEC

    /// <summary>One at an address of a namespace, for a protocol by its number. What it hears over IPv4 begins with the header of IP.</summary>
    public static Socket Open(NetworkNamespace inside, IPAddress address, int protocol)
    {
        var socket = Open(inside, address.AddressFamily == AddressFamily.InterNetwork ? 2 : 10, protocol);
        socket.Bind(new IPEndPoint(address, 0));
        return socket;
    }

    /// <summary>Sends a whole frame of Ethernet by the interface with this index.</summary>
    public static void SendFrame(NetworkNamespace inside, int link, byte[] frame)
    {
        const int Packets = 17; // AF_PACKET
        using var socket = Open(inside, Packets, 0);
        byte[] address = [.. BitConverter.GetBytes((ushort)Packets), 0, 0, .. BitConverter.GetBytes(link), .. new byte[12]];
        if (SendTo(socket.SafeHandle, frame, frame.Length, 0, address, address.Length) < 0)
        {
            throw new InvalidOperationException($"The frame was not sent: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    private static Socket Open(NetworkNamespace inside, int family, int protocol) => inside.Within(() => Create(family, RawAndClosedOnExec, protocol) is >= 0 and var handle
        ? new Socket(new SafeSocketHandle(handle, ownsHandle: true))
        : throw new InvalidOperationException($"No raw socket: {Marshal.GetLastPInvokeErrorMessage()}"));

    [LibraryImport("libc", EntryPoint = "socket", SetLastError = true)]
    private static partial int Create(int family, int type, int protocol);

    [LibraryImport("libc", EntryPoint = "sendto", SetLastError = true)]
    private static partial nint SendTo(SafeSocketHandle socket, byte[] data, nint length, int flags, byte[] address, int addressLength);
}
