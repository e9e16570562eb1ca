using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Component.Kernel;

/// <summary>A netlink(7) socket on which the kernel queues notifications until they are read. Not thread-safe.</summary>
internal sealed class NetlinkSubscription : IDisposable
{
    private const int AfNetlink = 16;
    private const int RawNonBlockingCloseOnExec = 3 | 0x800 | 0x80000;
    private const int SolSocket = 1;
    private const int SolNetlink = 270;
    private const int StrictCheck = 12;
    private const int ReceiveBuffer = 8;
    private const int ReceiveBufferForce = 33;
    private const int NoBufferSpace = 105;
    private const int HeaderLength = 16;

    private readonly SafeFileHandle _socket;
    private readonly byte[] _buffer = new byte[32 << 10];

    /// <param name="protocol">The netlink family.</param>
    /// <param name="groups">Bit mask of multicast groups.</param>
    /// <param name="queueBytes">Limit of the queue. Only queued messages take memory.</param>
    /// <exception cref="IOException">The kernel refused the subscription.</exception>
    public NetlinkSubscription(int protocol, uint groups, int queueBytes)
    {
        var descriptor = Libc.Socket(AfNetlink, RawNonBlockingCloseOnExec, protocol);
        _socket =
            descriptor < 0
                ? throw new IOException(Marshal.GetLastPInvokeErrorMessage())
                : new SafeFileHandle(descriptor, ownsHandle: true);
        if (Libc.SetOption(_socket, SolSocket, ReceiveBufferForce, in queueBytes, sizeof(int)) != 0)
        {
            _ = Libc.SetOption(_socket, SolSocket, ReceiveBuffer, in queueBytes, sizeof(int));
        }

        // struct sockaddr_nl: family, padding, port ID, groups.
        byte[] address =
        [
            .. BitConverter.GetBytes((ushort)AfNetlink),
            .. new byte[6],
            .. BitConverter.GetBytes(groups),
        ];
        if (Libc.Bind(_socket, address, address.Length) != 0)
        {
            var error = Marshal.GetLastPInvokeErrorMessage();
            _socket.Dispose();
            throw new IOException(error);
        }
    }

    /// <summary>Passes on the type and payload of every queued message. Returns false if some were lost.</summary>
    public bool Drain(Action<ushort, ReadOnlySpan<byte>> onMessage)
    {
        var isComplete = true;
        while (true)
        {
            var received = (int)Libc.Receive(_socket, _buffer, _buffer.Length, 0);
            if (received < 0 && Marshal.GetLastPInvokeError() == NoBufferSpace)
            {
                isComplete = false;
                continue;
            }

            if (received <= 0)
            {
                return isComplete;
            }

            for (var at = 0; at + HeaderLength <= received; )
            {
                var length = Math.Clamp(BitConverter.ToInt32(_buffer, at), HeaderLength, received - at);
                onMessage(
                    BitConverter.ToUInt16(_buffer, at + 4),
                    _buffer.AsSpan(at + HeaderLength, length - HeaderLength)
                );
                at += Align(length);
            }
        }
    }

    /// <summary>Sends a request that asks for an acknowledgement or a dump, and returns its errno.</summary>
    /// <remarks>The kernel carries it out during the call, so the answer is already queued.</remarks>
    public int Request(ushort type, ushort flags, ReadOnlySpan<byte> payload, Action<ushort>? onAnswer = null)
    {
        byte[] message = [.. new byte[HeaderLength], .. payload];
        MemoryMarshal.Write(message, message.Length);
        MemoryMarshal.Write(message.AsSpan(4), type);
        MemoryMarshal.Write(message.AsSpan(6), flags);
        if (Libc.Send(_socket, message, message.Length, 0) < 0)
        {
            return Marshal.GetLastPInvokeError();
        }

        var errno = NoBufferSpace;
        _ = Drain(
            (kind, answer) =>
            {
                errno = -BitConverter.ToInt32(answer);
                onAnswer?.Invoke(kind);
            }
        );
        return errno;
    }

    /// <summary>Has the kernel limit a dump by the attributes of its request.</summary>
    public bool TryEnableDumpFilters() => Libc.SetOption(_socket, SolNetlink, StrictCheck, 1, sizeof(int)) == 0;

    /// <summary>Formats an attribute, with its padding.</summary>
    public static byte[] Attribute(ushort type, ReadOnlySpan<byte> value) =>
        [
            .. BitConverter.GetBytes((ushort)(4 + value.Length)),
            .. BitConverter.GetBytes(type),
            .. value,
            .. new byte[Align(value.Length) - value.Length],
        ];

    /// <summary>The value of the first attribute of a type; empty if there is none.</summary>
    public static ReadOnlySpan<byte> FindAttribute(ReadOnlySpan<byte> attributes, ushort type)
    {
        for (var at = 0; at + 4 <= attributes.Length; )
        {
            var length = Math.Clamp(BitConverter.ToUInt16(attributes[at..]), 4, attributes.Length - at);
            if (BitConverter.ToUInt16(attributes[(at + 2)..]) == type)
            {
                return attributes.Slice(at + 4, length - 4);
            }

            at += Align(length);
        }

        return [];
    }

    public void Dispose() => _socket.Dispose();

    private static int Align(int length) => (length + 3) & ~3;
}
