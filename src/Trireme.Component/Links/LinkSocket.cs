using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Trireme.Component.Links;

/// <summary>Sockets that send and receive whole Ethernet frames (packet(7)).</summary>
public static class LinkSocket
{
    private const int SocketLevel = 1, AttachFilter = 26;

    /// <summary>Opens one that never blocks. Of IPv6 it receives only what asks for a neighbour.</summary>
    /// <param name="device">Number of the network interface.</param>
    /// <param name="etherType">What it sends and receives.</param>
    /// <exception cref="SocketException">The interface is gone, or this process may not send frames.</exception>
    public static Socket Open(int device, ushort etherType)
    {
        var socket = new Socket(AddressFamily.Packet, SocketType.Raw, ProtocolType.Unspecified) { Blocking = false };
        try
        {
            if (etherType == NeighbourFrames.IPv6)
            {
                KeepToSolicitations(socket);
            }

            socket.Bind(new LinkEndPoint(device, etherType));
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    // Else the kernel would copy all of the machine's IPv6 traffic to this process. A program of classic BPF: code, jumps if true and if false, operand.
    private static void KeepToSolicitations(Socket socket)
    {
        const ushort LoadByte = 0x30, IsEqual = 0x15, Keep = 0x06;
        Instruction[] steps = [new(LoadByte, 0, 0, 20), new(IsEqual, 0, 3, 58), new(LoadByte, 0, 0, 54), new(IsEqual, 0, 1, 135), new(Keep, 0, 0, 128), new(Keep, 0, 0, 0)];
        using var pinned = new PinnedGCHandle<Instruction[]>(steps);
        socket.SetRawSocketOption(SocketLevel, AttachFilter, MemoryMarshal.AsBytes<nint>([steps.Length, Marshal.UnsafeAddrOfPinnedArrayElement(steps, 0)]));
    }

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct Instruction(ushort Code, byte IfTrue, byte IfFalse, uint Operand);

    private sealed class LinkEndPoint(int device, ushort etherType) : EndPoint
    {
        public override AddressFamily AddressFamily => AddressFamily.Packet;

        public override SocketAddress Serialize()
        {
            var address = new SocketAddress(AddressFamily.Packet, 20);
            BinaryPrimitives.WriteUInt16BigEndian(address.Buffer.Span[2..], etherType);
            BitConverter.TryWriteBytes(address.Buffer.Span[4..], device);
            return address;
        }
    }
}
