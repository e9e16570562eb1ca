using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Lab.Damage;
using Trireme.Lab.Machines;

namespace Trireme.Bench.Storage;

/// <summary>Prepares, breaks and repairs a lab with replicated storage.</summary>
internal sealed class StorageLab(BenchLab lab, FileInfo image)
{
    private const string PartitionTable = "table inet bench-partition";
    public const string CephPorts = "{ 3300, 6800-7300 }";

    public BenchLab Lab => lab;

    public async Task PrepareAsync(CancellationToken cancellationToken)
    {
        var nodes = await lab.Client.ListAsync<Node>(null, null, cancellationToken);
        var imports = nodes
            .Items.Where(node => node.Status?.Images?.Any(each => each.Names?.Contains(Database.Image) == true) != true)
            .Select(node => lab.Host.Machine(node.Metadata.Name!).LoadImagesAsync(image, cancellationToken));
        await Task.WhenAll([lab.TriremeAsync(["up", "--storage"], cancellationToken), .. imports]);
    }

    public async Task InjectAsync(Fault fault, string node, CancellationToken cancellationToken)
    {
        var machine = lab.Host.Machine(node);
        switch (fault)
        {
            case Fault.PowerCut:
                await CutPowerAsync([machine], cancellationToken);
                break;
            case Fault.Hang:
                await machine.FreezeAsync(cancellationToken);
                break;
            case Fault.Partition or Fault.PlantedNoBlocklist:
                PlantBug(fault == Fault.PlantedNoBlocklist);

                // A working kubelet would freeze the old writer, and Ceph's fencing would go untested.
                await machine.SignalAsync("kubelet", ComponentSignal.Stop, cancellationToken);
                await machine.RunAsync(["nft", PartitionRules()], cancellationToken);
                break;
            case Fault.WipedDisk:
                await machine.PowerOffAsync(cancellationToken);
                new Runbook(lab.Host, TimeProvider.System).WipeDisk(node);
                break;
            case Fault.AllOff:
                List<MachineControl> all = [.. lab.Spec.Machines.Select(each => lab.Host.Machine(each.Name))];
                await CutPowerAsync(all, cancellationToken);
                await Task.WhenAll(all.Select(each => each.PowerOnAsync(cancellationToken)));
                break;
        }
    }

    public async Task RepairAsync(Fault fault, string node, CancellationToken cancellationToken)
    {
        var machine = lab.Host.Machine(node);
        switch (fault)
        {
            case Fault.Partition or Fault.PlantedNoBlocklist:
                PlantBug(false);
                await machine.RunAsync(["nft", $"add {PartitionTable}; delete {PartitionTable}"], cancellationToken);
                await machine.ReviveAsync(cancellationToken);
                break;
            case Fault.WipedDisk:
                await lab.TriremeAsync(["up"], cancellationToken);
                await machine.LoadImagesAsync(image, cancellationToken);
                break;
            default:
                await machine.ReviveAsync(cancellationToken);
                break;
        }
    }

    /// <summary>Waits for a healthy cluster, and for a report from now on that Ceph has all copies.</summary>
    public async Task AwaitHealthyAsync(CancellationToken cancellationToken)
    {
        var since = TimeProvider.System.GetUtcNow();
        await Wait.UntilAsync("storage is healthy", IsHealthyAsync, cancellationToken);
        await lab.AwaitHealthyAsync(cancellationToken);

        async Task<bool> IsHealthyAsync()
        {
            var report = await ReadReportAsync(cancellationToken);
            return report.State == StorageState.Healthy && report.Time >= since;
        }
    }

    public async Task<StorageReport> ReadReportAsync(CancellationToken cancellationToken) =>
        StorageReport.Of(
            await lab.Client.FindAsync<ConfigMap>("kube-system", ReplicatedStorage.StatusConfigMap, cancellationToken),
            TimeProvider.System.GetUtcNow()
        );

    /// <summary>Machines with disks of their own also lose what Ceph has not synced.</summary>
    public static Task CutPowerAsync(List<MachineControl> machines, CancellationToken cancellationToken) =>
        machines.TrueForAll(machine => machine.Disk.Exists)
            ? MachinePower.CutWithDisksAsync(machines, cancellationToken)
            : Task.WhenAll(machines.Select(machine => machine.PowerOffAsync(cancellationToken)));

    private void PlantBug(bool planted)
    {
        foreach (var machine in lab.Spec.Machines)
        {
            var file = Path.Combine(lab.Folder, machine.Name, "switchboard.skip-blocklist");
            File.Delete(file);
            if (planted)
            {
                File.WriteAllText(file, "");
            }
        }
    }

    private string PartitionRules()
    {
        var incoming = Chain("prerouting", "iifname", "saddr");
        var outgoing = Chain("postrouting", "oifname", "daddr");
        return $"{PartitionTable} {{\n{incoming}\n{outgoing}\n}}";

        string Chain(string hook, string device, string peer) =>
            $$"""
                chain {{hook}} {
                  type filter hook {{hook}} priority -300;
                  {{lab.Spec.Addresses.Ip}} {{peer}} {{lab.Spec.Addresses.Host}} accept
                  meta l4proto ipv6-icmp accept
                  tcp sport {{CephPorts}} accept
                  tcp dport {{CephPorts}} accept
                  {{device}} eth0 drop
                }
                """;
    }
}
