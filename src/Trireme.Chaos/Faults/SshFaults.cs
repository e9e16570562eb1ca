using System.Net;
using Trireme.Chaos.Evidence;
using Trireme.Cluster.Supervision;
using Trireme.Lab;
using Trireme.Lab.Remote;
using Trireme.Primitives;

namespace Trireme.Chaos.Faults;

/// <summary>What is done to any cluster's machines by <see cref="NodeScripts"/> over ssh.</summary>
internal sealed class SshFaults(SshLogin ssh, TimeProvider time)
{
    // After so many seconds a machine takes back what nobody else has.
    private const int Timer = 120;

    private static readonly TimeSpan s_reboot = TimeSpan.FromMinutes(10);

    private static readonly (string Name, Aim Aim)[] s_components =
    [
        (MachineComponents.ApiServer, Aim.AnyServer), (MachineComponents.Etcd, Aim.StoreLeader), (MachineComponents.ControllerManager, Aim.ControllerManager),
        (MachineComponents.Scheduler, Aim.Scheduler), (MachineComponents.Kubelet, Aim.AnyNode),
    ];

    /// <summary>The table; without a login each lacks one.</summary>
    public static IEnumerable<Fault> Of(SshLogin? ssh, TimeProvider time)
    {
        var faults = new SshFaults(ssh!, time);
        Fault[] all =
        [
            // Under kubeadm a kubelet restarts them, and waits up to five minutes with one that has died often.
            .. s_components.Select(c => new Fault($"{c.Name}-killed", $"kill -9 of {c.Name}", OnEach((strike, machine, stop) => faults.HitAsync(strike, machine, NodeScripts.Kill, [c.Name], stop)))
            {
                Aim = c.Aim, Widest = Spread.All, Bound = TimeSpan.FromMinutes(6),
            }),
            .. s_components.Select(c => new Fault($"{c.Name}-hung", $"{c.Name} is paused", OnEach((strike, machine, stop) => faults.HangAsync(strike, machine, c.Name, stop)))
            {
                Aim = c.Aim, Widest = Spread.All, Lasts = true,
            }),
            new("partition", "a machine is partitioned from the other nodes", OnEach(faults.PartitionAsync)) { Widest = Spread.Zone, Harm = Harm.Reach, Lasts = true },
            new("reboot", "a machine reboots", OnEach(faults.RebootAsync)) { Widest = Spread.Zone, Harm = Harm.Containers | Harm.Reach, Bound = TimeSpan.FromMinutes(5) },
        ];
        return all.Select(fault => fault with { LongestHold = TimeSpan.FromSeconds(Timer), Lacks = ssh is null ? "requires an SSH user: --ssh" : null });
    }

    private static Func<Strike, CancellationToken, Task> OnEach(Func<Strike, string, CancellationToken, Task> inject) =>
        (strike, stop) => Task.WhenAll(strike.Machines.Select(machine => inject(strike, machine, stop)));

    private async Task HitAsync(Strike strike, string machine, string script, string[] arguments, CancellationToken cancellationToken) =>
        strike.Note($"hit {(await RunAsync(strike, machine, script, arguments, cancellationToken)).ReplaceLineEndings(", ")} on {machine}");

    private async Task HangAsync(Strike strike, string machine, string component, CancellationToken cancellationToken)
    {
        var mark = $"{Guid.NewGuid():n}";
        await ReachAsync(strike, machine, cancellationToken);
        strike.OnUndo(() => RunAsync(strike, machine, NodeScripts.Resume, [mark], CancellationToken.None));
        await HitAsync(strike, machine, NodeScripts.Hang, [component, mark, $"{Timer}"], cancellationToken);
    }

    private async Task PartitionAsync(Strike strike, string machine, CancellationToken cancellationToken)
    {
        var others = strike.Before.Nodes.Where(n => !strike.Machines.Contains(n.Name))
            .Select(n => IPAddress.TryParse(n.Address, out var address) ? address.ToString() : null).OfType<string>().ToList();
        if (others.Count == 0)
        {
            throw new FaultMissedException($"there is no other node to partition {machine} from");
        }

        await ReachAsync(strike, machine, cancellationToken);
        strike.OnUndo(() => RunAsync(strike, machine, NodeScripts.Heal, [], CancellationToken.None));
        await RunAsync(strike, machine, NodeScripts.Partition, [$"{Timer}", .. others], cancellationToken);
    }

    // Over when the machine is back: until its node counts as lost, a cluster without it would pass for whole.
    private async Task RebootAsync(Strike strike, string machine, CancellationToken cancellationToken)
    {
        if (NetworkDevice.AllAddresses().Any(a => a.Address.Equals(ClusterFaults.AddressOf(strike, machine))))
        {
            throw new FaultMissedException($"this command is running on {machine}, and a reboot would kill it");
        }

        var (boot, start) = (await ReachAsync(strike, machine, cancellationToken), time.GetTimestamp());
        await RunAsync(strike, machine, NodeScripts.Reboot, [], cancellationToken);
        while (time.GetElapsedTime(start) < s_reboot)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), time, cancellationToken);
            try
            {
                if (await ssh.RunAsync(ClusterFaults.AddressOf(strike, machine), NodeScripts.Boot, [], cancellationToken) is (true, var now) && now != boot)
                {
                    return;
                }
            }
            catch (LabException)
            {
                // It is down.
            }
        }

        strike.Note($"{machine} did not reboot within {s_reboot.TotalMinutes} minutes");
    }

    // Gives the id of its boot. Where nothing can be done, nothing has to be taken back.
    private Task<string> ReachAsync(Strike strike, string machine, CancellationToken cancellationToken) => RunAsync(strike, machine, NodeScripts.Boot, [], cancellationToken);

    private async Task<string> RunAsync(Strike strike, string machine, string script, string[] arguments, CancellationToken cancellationToken)
    {
        var (succeeded, output) = await ssh.RunAsync(ClusterFaults.AddressOf(strike, machine), script, arguments, cancellationToken);
        return succeeded ? output : throw new FaultMissedException($"on {machine}: {output.ReplaceLineEndings(" ")}");
    }
}
