using Trireme.Cluster;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Supervision;
using Trireme.Lab;
using Trireme.Lab.Machines;

namespace Trireme.Chaos;

/// <summary>Something that is done to a cluster.</summary>
/// <param name="Name">For people.</param>
/// <param name="Victim">Chooses the machine, when its turn has come.</param>
/// <param name="Inject">Does it to that machine.</param>
/// <param name="Undo">Takes it back; null for what the cluster has to mend itself.</param>
public sealed record Fault(string Name, Func<ClusterStatus, string> Victim, Func<string, CancellationToken, Task> Inject, Func<string, CancellationToken, Task>? Undo = null)
{
    private static readonly string[] s_killed = [MachineComponents.ApiServer, MachineComponents.Etcd, MachineComponents.ControllerManager, MachineComponents.Scheduler];

    /// <summary>Of a real server: only what heals without us, should this program die in the midst of it.</summary>
    public static IReadOnlyList<Fault> OnServer(MachineDirectory directory, MachineConfig config) =>
    [
        .. s_killed.Intersect(config.Components).Select(component => new Fault(
            $"kill -9 of {component}", _ => config.Name, (_, stop) => new SupervisorClient(directory).SendAsync(new SupervisorRequest("kill", component), stop))),
    ];

    /// <summary>Of a lab: each hits whoever leads.</summary>
    public static IReadOnlyList<Fault> InLab(LabHost lab) =>
    [
        .. s_killed.Select(component => new Fault(
            $"kill -9 of {component}", status => status.Leaders.FirstOrDefault(l => l.Component == "kube-" + component)?.Holder.Split('_')[0] ?? StoreLeader(status),
            (machine, stop) => lab.Machine(machine).SignalAsync(component, ComponentSignal.Kill, stop))),
        new("hung machine", StoreLeader, (machine, stop) => lab.Machine(machine).FreezeAsync(stop), (machine, stop) => lab.Machine(machine).ThawAsync(stop)),
        new("cut cable", StoreLeader, (machine, stop) => lab.Network.CutAsync(lab.Spec.Machine(machine), null, stop), (machine, stop) => lab.Network.HealAsync(lab.Spec.Machine(machine), null, stop)),
        new("power cut", StoreLeader, (machine, stop) => lab.Machine(machine).PowerOffAsync(stop), (machine, stop) => lab.Machine(machine).PowerOnAsync(stop)),
    ];

    private static string StoreLeader(ClusterStatus status) => status.Nodes.Where(n => n.Server).MaxBy(n => status.Members.Any(m => m.Leader && m.Machine == n.Name))!.Name;
}
