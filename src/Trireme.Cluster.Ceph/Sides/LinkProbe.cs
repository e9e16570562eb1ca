using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Sides;

/// <summary>Tests the link to the other side. Its probes pass the <see cref="SideFilter"/>.</summary>
/// <remarks>The failure detector cannot tell: its verdicts outlast a fault, and the filter drops its probes.</remarks>
internal sealed class LinkProbe(IPAddress own, TimeProvider time)
{
    private const int ProbedMachines = 5;
    private const int SourcePorts = CephConfig.LastProbePort - CephConfig.FirstProbePort + 1;

    // Every OSD has four ports. A manager has one, and volumes work without it.
    private const int PortsOfAnOutage = 2;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(0.4);

    private int _round;

    /// <param name="other">The other side.</param>
    /// <param name="cephPorts">Those to try on its machines with disks. Others need not open them.</param>
    public async Task<SplitReport> TestAsync(Side other, IReadOnlyCollection<int> cephPorts)
    {
        // Some firewalls drop a connection that repeats the ports of one that has just ended.
        _round = (_round + 1) % SourcePorts;
        var source = new IPEndPoint(own, CephConfig.FirstProbePort + _round);
        var machines = other.Machines.OrderByDescending(m => m.IsServer).ThenByDescending(m => m.HasDisks);
        var results = await Task.WhenAll(machines.Take(ProbedMachines).Select(TestMachineAsync));
        if (!results.Any(result => result.Answers))
        {
            return SplitReport.CutOff;
        }

        // Ceph itself handles one blocked machine among several.
        var judged = results.Select(result => result.BlockedPorts).OfType<int>().ToList();
        return judged.Count > 0 && judged.TrueForAll(IsOutage)
            ? SplitReport.StorageBlocked
            : SplitReport.ReachesOtherSide;

        async Task<MachineResult> TestMachineAsync(SideMachine machine)
        {
            var address = IPAddress.Parse(machine.Address);

            // A side must also be able to return where the probes' source ports are taken or filtered.
            var supervisor = IsReachableAsync(new(own, 0), new(address, Ports.SupervisorMetrics), s_timeout, time);
            var kubelet = IsReachableAsync(source, new(address, Ports.Kubelet), s_timeout, time);
            var ports = machine.HasDisks ? cephPorts : [];
            var passes = await Task.WhenAll(
                ports.Select(port => IsReachableAsync(source, new(address, port), s_timeout, time))
            );
            var isJudged = await kubelet && machine.HasDisks;
            return new(await supervisor || await kubelet, isJudged ? passes.Count(passed => !passed) : null);
        }
    }

    /// <summary>Whether so many blocked ports of Ceph mean that volumes stall.</summary>
    public static bool IsOutage(int blockedPorts) => blockedPorts >= PortsOfAnOutage;

    /// <summary>Whether the machine's kernel answers on a port, if only with a reset.</summary>
    public static async Task<bool> IsReachableAsync(
        IPEndPoint source,
        IPEndPoint peer,
        TimeSpan timeout,
        TimeProvider time
    )
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var socket = new Socket(peer.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            // .NET sets SO_REUSEADDR, so probes can share a source port. A reset frees it at once.
            socket.LingerState = new(enable: true, seconds: 0);
            KeepIcmpErrors(socket);
            socket.Bind(source);
            await socket.ConnectAsync(peer, deadline.Token);
            return true;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            // A firewall's rejection is a refusal too, but it leaves an ICMP error behind.
            return error is SocketException { SocketErrorCode: SocketError.ConnectionRefused }
                && !socket.Poll(0, SelectMode.SelectError);
        }
    }

    // IP_RECVERR and IPV6_RECVERR of ip(7) and ipv6(7).
    private static void KeepIcmpErrors(Socket socket)
    {
        var (level, option) = socket.AddressFamily == AddressFamily.InterNetwork ? (0, 11) : (41, 25);
        socket.SetRawSocketOption(level, option, BitConverter.GetBytes(1));
    }

    /// <param name="Answers">On any port.</param>
    /// <param name="BlockedPorts">Null without disks, or if the probes' source ports get no answer at all.</param>
    private sealed record MachineResult(bool Answers, int? BlockedPorts);
}
