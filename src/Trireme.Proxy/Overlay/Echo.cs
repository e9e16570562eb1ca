using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;

namespace Trireme.Proxy.Overlay;

/// <summary>Pings many machines at once, with packets that may not be divided. Their kernels answer, also while their proxies do not run.</summary>
internal static class Echo
{
    /// <summary>A size that gets through wherever anything does.</summary>
    public const int Small = 100;

    // Behind the eight bytes of ICMP: a secret, so that only who got the question can answer, and the question's number.
    private const int SecretAt = 8;
    private const int NumberAt = 24;

    /// <summary>Which of the questions are answered in time. A size is that of the whole IP packet.</summary>
    /// <exception cref="SocketException">This process may not ping.</exception>
    public static async Task<HashSet<(IPAddress To, int Size)>> AskAsync(
        IEnumerable<(IPAddress To, int Size)> questions, TimeSpan patience, TimeProvider time, CancellationToken cancellationToken)
    {
        var answered = new HashSet<(IPAddress, int)>();
        foreach (var family in questions.Distinct().GroupBy(q => q.To.AddressFamily))
        {
            answered.UnionWith(await AskAsync(family.Key == AddressFamily.InterNetwork, [.. family], patience, time, cancellationToken));
        }

        return answered;
    }

    private static async Task<HashSet<(IPAddress, int)>> AskAsync(
        bool isFour, List<(IPAddress To, int Size)> questions, TimeSpan patience, TimeProvider time, CancellationToken cancellationToken)
    {
        using var socket = new Socket(questions[0].To.AddressFamily, SocketType.Raw, isFour ? ProtocolType.Icmp : ProtocolType.IcmpV6);
        (socket.Blocking, socket.ReceiveBufferSize, socket.SendBufferSize) = (false, 1 << 22, 1 << 22);

        // IP_MTU_DISCOVER and IPV6_MTU_DISCOVER, to PROBE: never in fragments, and whatever the kernel believes of the path.
        socket.SetRawSocketOption(isFour ? 0 : 41, isFour ? 10 : 23, BitConverter.GetBytes(3));
        var secret = RandomNumberGenerator.GetBytes(NumberAt - SecretAt);
        var answered = new HashSet<(IPAddress, int)>();
        var buffer = new byte[128];

        // Each twice: one packet that is lost must not count.
        foreach (var (number, question) in questions.Index().Concat(questions.Index()))
        {
            try
            {
                _ = answered.Contains(question) ? 0 : socket.SendTo(Request(isFour, question.Size, secret, number), new IPEndPoint(question.To, 0));
            }
            catch (SocketException)
            {
                // No route, or too large for the interface: that is an answer too.
            }

            TakeWhatIsThere();
        }

        using var late = new CancellationTokenSource(patience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        try
        {
            while (answered.Count < questions.Count)
            {
                Take(await socket.ReceiveAsync(buffer, either.Token));
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // It may be this process that was late.
            TakeWhatIsThere();
        }

        return answered;

        void TakeWhatIsThere()
        {
            // Bounded, for whoever floods this machine with pings.
            for (var i = 0; i < 2 * questions.Count + 64 && socket.Available > 0; i++)
            {
                Take(socket.Receive(buffer, SocketFlags.None, out _));
            }
        }

        void Take(int length)
        {
            var icmp = buffer.AsSpan(0, length)[Math.Min(length, isFour ? (buffer[0] & 15) * 4 : 0)..];
            if (icmp.Length >= NumberAt + 4 && icmp[0] == (isFour ? 0 : 129) && icmp[SecretAt..NumberAt].SequenceEqual(secret)
                && BinaryPrimitives.ReadUInt32BigEndian(icmp[NumberAt..]) is var number && number < questions.Count)
            {
                answered.Add(questions[(int)number]);
            }
        }
    }

    private static byte[] Request(bool isFour, int size, byte[] secret, int number)
    {
        var packet = new byte[size - (isFour ? 20 : 40)];
        packet[0] = isFour ? (byte)8 : (byte)128;
        secret.AsSpan(0, 2).CopyTo(packet.AsSpan(4));
        secret.CopyTo(packet, SecretAt);
        BinaryPrimitives.WriteInt32BigEndian(packet.AsSpan(NumberAt), number);

        // The rest is zeros. For IPv6 the kernel writes the sum anew.
        var sum = 0;
        for (var i = 0; i < NumberAt + 4; i += 2)
        {
            sum += BinaryPrimitives.ReadUInt16BigEndian(packet.AsSpan(i));
        }

        sum = (sum & 0xffff) + (sum >> 16);
        BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(2), (ushort)~(sum + (sum >> 16)));
        return packet;
    }
}
