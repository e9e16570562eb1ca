using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Sides;

/// <summary>Tests the link to the other side. Its source ports pass the <see cref="SideFilter"/>.</summary>
/// <remarks>The failure detector cannot tell: its verdicts outlast a fault, and the filter drops its probes.</remarks>
internal sealed class LinkProbe(TimeProvider time)
{
    private const int ProbedMachines = 5;

    // Every OSD has four ports. A manager has one, and volumes work without it.
    private const int PortsOfAnOutage = 2;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(0.4);

    private int _round;

    /// <param name="own">This machine's address.</param>
    /// <param name="other">The other side.</param>
    /// <param name="suspectPorts">Those of Ceph's ports that may be blocked.</param>
    public async Task<SplitReport> TestAsync(IPAddress own, Side other, IReadOnlyCollection<int> suspectPorts)
    {
        // Some firewalls drop a connection that repeats the ports of one that has just ended.
        _round = (_round + 1) % (CephConfig.LastProbePort - CephConfig.FirstProbePort + 1);
        var source = new IPEndPoint(own, CephConfig.FirstProbePort + _round);
        var machines = other.Machines.OrderByDescending(machine => machine.IsServer).Take(ProbedMachines).ToList();
        var passes = await Task.WhenAll(suspectPorts.Prepend(Ports.Kubelet).Select(PassesAsync));
        return passes switch
        {
            [false, ..] => SplitReport.CutOff,
            _ when IsOutage(passes.Count(passed => !passed)) => SplitReport.StorageBlocked,
            _ => SplitReport.ReachesOtherSide,
        };

        async Task<bool> PassesAsync(int port)
        {
            var peers = machines.Select(machine => new IPEndPoint(IPAddress.Parse(machine.Address), port));
            var answers = await Task.WhenAll(peers.Select(peer => IsReachableAsync(source, peer, s_timeout, time)));
            return answers.Contains(true);
        }
    }

    /// <summary>Whether so many blocked ports of Ceph mean that volumes stall.</summary>
    public static bool IsOutage(int blockedPorts) => blockedPorts >= PortsOfAnOutage;

    /// <summary>Whether the machine's kernel answers on a port, if only with a refusal.</summary>
    public static async Task<bool> IsReachableAsync(
        IPEndPoint source,
        IPEndPoint peer,
        TimeSpan timeout,
        TimeProvider time
    )
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        try
        {
            // .NET sets SO_REUSEADDR, so probes can share a source port. A reset frees it at once.
            using var socket = new Socket(peer.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            socket.LingerState = new(enable: true, seconds: 0);
            socket.Bind(source);
            await socket.ConnectAsync(peer, deadline.Token);
            return true;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            return error is SocketException { SocketErrorCode: SocketError.ConnectionRefused };
        }
    }
}
