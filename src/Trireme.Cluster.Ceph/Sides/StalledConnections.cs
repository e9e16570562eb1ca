using System.Net;
using System.Net.NetworkInformation;
using Trireme.Cluster.Daemons;
using Trireme.Component.Kernel;

namespace Trireme.Cluster.Sides;

/// <summary>Finds the ports of Ceph's daemons that acknowledge nothing. It sends nothing itself.</summary>
/// <remarks>A hung or slow process does not show here, because its kernel still acknowledges.</remarks>
internal sealed class StalledConnections(TimeProvider time)
{
    // That takes 1.4 s for an open connection, and 3 s or more for a new one.
    private const int Retransmissions = 3;
    private static readonly TimeSpan s_cacheTime = TimeSpan.FromSeconds(0.9);

    private long _readAt;
    private long _resent;
    private List<IPEndPoint> _peers = [];

    public IReadOnlyList<IPEndPoint> Read()
    {
        if (time.GetElapsedTime(_readAt) < s_cacheTime)
        {
            return _peers;
        }

        // The counter is cheap to read, and the sockets are not. Linux counts both IP families together.
        var resent = IPGlobalProperties.GetIPGlobalProperties().GetTcpIPv4Statistics().SegmentsResent;
        if (resent != _resent || _peers.Count > 0)
        {
            _peers = TcpSockets
                .Unacknowledged(Retransmissions)
                .ConvertAll(connection => connection.Peer)
                .FindAll(peer => peer.Port is >= CephConfig.FirstPort and < CephConfig.WitnessPort);
        }

        (_readAt, _resent) = (time.GetTimestamp(), resent);
        return _peers;
    }
}
