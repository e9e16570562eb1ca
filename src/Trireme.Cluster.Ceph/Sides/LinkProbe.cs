using System.Net;
using Trireme.Api;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Sides;

/// <summary>Tests the link to the other side. Its probes pass the <see cref="SideFilter"/>.</summary>
/// <remarks>The failure detector cannot tell: its verdicts outlast a fault, and the filter drops its probes.</remarks>
internal sealed class LinkProbe(IPAddress address, TimeProvider time)
{
    private const int ProbedMachines = 5;
    private const int SourcePorts = CephConfig.LastProbePort - CephConfig.FirstProbePort + 1;

    // Every OSD has four ports. A manager has one, and volumes work without it.
    private const int PortsOfAnOutage = 2;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(0.4);

    // During a verdict Ceph closes its connections, but every machine with a disk uses the first ports.
    private static readonly int[] s_firstPorts = [CephConfig.FirstPort, CephConfig.FirstPort + 1];

    // A daemon keeps its ports when the one that had the first ones stops.
    private static readonly int[] s_likelyPorts = [.. Enumerable.Range(CephConfig.FirstPort, 16)];

    private int _round;

    /// <summary>Whether so many blocked ports of Ceph mean that volumes stall.</summary>
    public static bool IsOutage(int blockedPorts) => blockedPorts >= PortsOfAnOutage;

    /// <param name="own">This machine's side.</param>
    /// <param name="other">The other side.</param>
    /// <param name="suspects">More ports of Ceph to try on its machines with disks. Others need not open them.</param>
    public async Task<SplitReport> TestAsync(Side own, Side other, IEnumerable<int> suspects)
    {
        var theirs = await SurveyAsync(other, [.. s_firstPorts.Union(suspects)]);
        if (!theirs.Any(machine => machine.Answers))
        {
            return SplitReport.CutOff;
        }

        // Ceph itself handles one blocked machine among several.
        var storage = theirs.Where(machine => machine.ShowsCeph).ToList();
        if (storage.Count > 0 && storage.TrueForAll(machine => IsOutage(machine.SilentCephPorts)))
        {
            return SplitReport.StorageBlocked;
        }

        return await IsRefusedAsync(own, other, theirs) ? SplitReport.Refused : SplitReport.ReachesOtherSide;
    }

    // The other side asks the same of this one, so both report a refusal only if something between them sends it.
    private async Task<bool> IsRefusedAsync(Side own, Side other, MachinePorts[] theirs)
    {
        if (!theirs.Any(machine => machine.Serves))
        {
            // A cluster also works with the supervisors' port blocked, so only a running kubelet proves anything.
            return (await SurveyAsync(own, [])).Any(machine => machine.Kubelet == PortState.Open);
        }

        return RefusesCeph(theirs)
            && RefusesCeph(await SurveyAsync(other, s_likelyPorts))
            && (await SurveyAsync(own, s_likelyPorts)).Any(machine => machine.ServesCeph == true);

        static bool RefusesCeph(MachinePorts[] machines) =>
            machines.Any(machine => machine.ServesCeph == false)
            && !machines.Any(machine => machine.ServesCeph == true);
    }

    private Task<MachinePorts[]> SurveyAsync(Side side, int[] cephPorts)
    {
        // Some firewalls drop a connection that repeats the ports of one that has just ended.
        _round = (_round + 1) % SourcePorts;
        var source = new IPEndPoint(address, CephConfig.FirstProbePort + _round);
        var machines = side.Machines.OrderByDescending(m => m.IsServer).ThenByDescending(m => m.HasDisks);
        return Task.WhenAll(machines.Take(ProbedMachines).Select(TestMachineAsync));

        async Task<MachinePorts> TestMachineAsync(SideMachine machine)
        {
            // A side must also be able to return where the probes' source ports are taken or filtered.
            var supervisor = TestPortAsync(new(address, 0), Ports.SupervisorMetrics);
            var kubelet = TestPortAsync(source, Ports.Kubelet);
            var ceph = await Task.WhenAll((machine.HasDisks ? cephPorts : []).Select(p => TestPortAsync(source, p)));
            return new(await supervisor, await kubelet, ceph);

            Task<PortState> TestPortAsync(IPEndPoint from, int port) =>
                PortProbe.TestAsync(from, new(IPAddress.Parse(machine.Address), port), s_timeout, time);
        }
    }

    private sealed record MachinePorts(PortState Supervisor, PortState Kubelet, PortState[] Ceph)
    {
        public bool Answers => Supervisor != PortState.Silent || Kubelet != PortState.Silent;

        public bool Serves => Supervisor == PortState.Open || Kubelet == PortState.Open;

        /// <summary>False without disks, or if the probes' source ports do not reach the kubelet either.</summary>
        public bool ShowsCeph => Ceph.Length > 0 && Kubelet != PortState.Silent;

        /// <summary>Null without disks, or if the kubelet refuses the probes too, perhaps for their source ports.</summary>
        public bool? ServesCeph => Ceph.Length > 0 && Kubelet == PortState.Open ? Ceph.Contains(PortState.Open) : null;

        public int SilentCephPorts => Ceph.Count(state => state == PortState.Silent);
    }
}
