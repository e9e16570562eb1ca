using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Trireme.Cluster.Sides;

/// <summary>Finds the TCP peers that acknowledge nothing, from the kernel's table. It sends nothing itself.</summary>
/// <remarks>A hung or slow process does not show here, because its kernel still acknowledges.</remarks>
internal sealed class StalledConnections(AddressFamily family)
{
    // That takes 1.4 s for an open connection, and 3 s or more for a new one.
    private const int Retransmissions = 3;
    private const int RemoteColumn = 2;
    private const int RetransmissionsColumn = 6;

    private long _resent;
    private List<IPEndPoint> _peers = [];

    public IReadOnlyList<IPEndPoint> Read()
    {
        // The counter is cheap to read, and the table is not. Linux counts both families together.
        var resent = IPGlobalProperties.GetIPGlobalProperties().GetTcpIPv4Statistics().SegmentsResent;
        if (resent != _resent || _peers.Count > 0)
        {
            _peers = Parse(File.ReadLines(family == AddressFamily.InterNetwork ? "/proc/net/tcp" : "/proc/net/tcp6"));
        }

        _resent = resent;
        return _peers;
    }

    internal static List<IPEndPoint> Parse(IEnumerable<string> table) =>
        [
            .. from line in table.Skip(1)
            let columns = line.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            where Hex(columns[RetransmissionsColumn]) >= Retransmissions
            select ParseEndPoint(columns[RemoteColumn].Split(':')),
        ];

    // An address is printed as words of four bytes, each in the machine's byte order.
    private static IPEndPoint ParseEndPoint(string[] parts) =>
        new(new IPAddress([.. parts[0].Chunk(8).SelectMany(word => BitConverter.GetBytes(Hex(word)))]), Hex(parts[1]));

    private static int Hex(ReadOnlySpan<char> digits) =>
        int.Parse(digits, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
}
