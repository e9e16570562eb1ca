using System.Globalization;
using Trireme.Lab.Machines;

namespace Trireme.Bench.Storage;

/// <summary>The resident memory, in MB, of Ceph's daemons, the storage agent and the volumes' clients.</summary>
internal sealed class StorageMemory(BenchLab lab)
{
    /// <summary>The sum for each machine. Shared libraries count once for each process.</summary>
    public Dictionary<string, double> Read() =>
        lab.Spec.Nodes.ToDictionary(
            node => node.Name,
            node => new MachineProcesses(lab.Host, node.Name).All.Sum(MegabytesOf)
        );

    /// <summary>The highest sum for each machine until a task ends.</summary>
    public async Task<Dictionary<string, double>> PeakAsync(Task load, CancellationToken cancellationToken)
    {
        var peak = Read();
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (!load.IsCompleted && await timer.WaitForNextTickAsync(cancellationToken))
        {
            foreach (var (machine, megabytes) in Read())
            {
                peak[machine] = Math.Max(peak[machine], megabytes);
            }
        }

        await load;
        return peak;
    }

    private static double MegabytesOf(int process)
    {
        try
        {
            var command = File.ReadAllText($"/proc/{process}/cmdline").Split('\0');
            var program = Path.GetFileName(command[0]);
            var isStorage =
                program.StartsWith("ceph-", StringComparison.Ordinal)
                || program == "qemu-storage-daemon"
                || command is [_, "storage-agent", ..];
            var pages = long.Parse(
                File.ReadAllText($"/proc/{process}/statm").Split(' ')[1],
                CultureInfo.InvariantCulture
            );
            return isStorage ? pages * Environment.SystemPageSize / 1e6 : 0;
        }
        catch (IOException)
        {
            return 0; // it has exited
        }
    }
}
