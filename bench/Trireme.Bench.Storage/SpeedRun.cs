using System.Globalization;
using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;

namespace Trireme.Bench.Storage;

/// <summary>Runs the same fio and pgbench jobs on a local and a replicated volume, one at a time.</summary>
internal sealed class SpeedRun(StorageLab storage, int seconds)
{
    private const string SyncedWrites = "--rw=randwrite --bs=4k --fdatasync=1";
    private const string QueuedWrites = "--rw=randwrite --bs=4k --iodepth=16";

    private static readonly (string Name, string Options)[] s_fioJobs =
    [
        ("1 MiB sequential writes, depth 4 (MiB/s)", "--rw=write --bs=1m --iodepth=4"),
        ("1 MiB sequential reads, depth 4 (MiB/s)", "--rw=read --bs=1m --iodepth=4"),
        ("4 KiB random writes with fdatasync (IOPS)", SyncedWrites),
        ("4 KiB random writes, depth 16 (IOPS)", QueuedWrites),
        ("4 KiB random reads, depth 16 (IOPS)", "--rw=randread --bs=4k --iodepth=16"),
    ];

    private readonly BenchLab _lab = storage.Lab;
    private readonly Database _local = new(storage.Lab, "bench-a", "local", 30541);
    private readonly Database _replicated = new(storage.Lab, "bench-b", ReplicatedStorage.StorageClass, 30542);

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await storage.PrepareAsync(cancellationToken);
        await Task.WhenAll(_local.DeployAsync(cancellationToken), _replicated.DeployAsync(cancellationToken));
        var memory = new StorageMemory(_lab);
        var idle = memory.Read();
        var loaded = await memory.PeakAsync(CompareAllAsync(cancellationToken), cancellationToken);
        Console.WriteLine("\n| Storage processes (RSS) | Idle | Peak under load |\n|---|---|---|");
        foreach (var machine in idle.Keys)
        {
            Console.WriteLine($"| {machine} | {idle[machine]:0} MB | {loaded[machine]:0} MB |");
        }

        await _local.DeleteAsync(wait: false, cancellationToken);
        await _replicated.DeleteAsync(wait: false, cancellationToken);
    }

    private async Task CompareAllAsync(CancellationToken cancellationToken)
    {
        Console.WriteLine("| Job | local | replicated | Ratio |\n|---|---|---|---|");
        Dictionary<string, double> replicated = [];
        foreach (var (name, options) in s_fioJobs)
        {
            replicated[options] = await CompareAsync($"fio: {name}", database =>
                FioAsync(database, options, cancellationToken)
            );
        }

        await CompareAsync("pgbench: 1 client (TPS)", database => PgbenchAsync(database, 1, cancellationToken));
        await CompareAsync("pgbench: 8 clients (TPS)", database => PgbenchAsync(database, 8, cancellationToken));

        Console.WriteLine("\n| 4 KiB random writes (IOPS) | rbd bench | replicated | Ratio |\n|---|---|---|---|");
        foreach (var (depth, options) in new[] { (1, SyncedWrites), (16, QueuedWrites) })
        {
            var (floor, own) = (await RbdBenchAsync(depth, cancellationToken), replicated[options]);
            Console.WriteLine($"| Depth {depth} | {floor:0} | {own:0} | {own / floor:0.00} |");
        }
    }

    // What the pool gives a client without a device or a file system, on the same machine and without a cache.
    private async Task<double> RbdBenchAsync(int depth, CancellationToken cancellationToken)
    {
        const string Image = "bench-floor";
        var pod = await _replicated.AwaitPodAsync(cancellationToken);
        var machine = _lab.Host.Machine(pod.Spec!.NodeName!);
        await RbdAsync($"create {Image} --size=256M --thick-provision --no-progress");
        var output = await RbdAsync(
            $"bench {Image} --io-type=write --io-pattern=rand --io-size=4K --io-threads={depth} --io-total={4 * seconds}M"
        );
        await RbdAsync($"rm {Image} --no-progress");
        return double.Parse(output.Split("ops/sec: ")[^1].Split(' ')[0], CultureInfo.InvariantCulture);

        Task<string> RbdAsync(string arguments) =>
            machine.RunAsync(
                [
                    "rbd",
                    $"--conf={machine.DataDirectory}/ceph/ceph.conf",
                    $"--pool={CephNames.VolumePool}",
                    "--rbd_cache=false",
                    .. arguments.Split(' '),
                ],
                cancellationToken
            );
    }

    private async Task<double> CompareAsync(string job, Func<Database, Task<double>> measure)
    {
        var local = await measure(_local);
        var replicated = await measure(_replicated);
        Console.WriteLine($"| {job} | {local:0} | {replicated:0} | {replicated / local:0.000} |");
        return replicated;
    }

    // The image has no fio, so the host's runs on the pod's machine, in the directory that the pod has mounted.
    private async Task<double> FioAsync(Database database, string options, CancellationToken cancellationToken)
    {
        var pod = await database.AwaitPodAsync(cancellationToken);
        var machine = _lab.Host.Machine(pod.Spec!.NodeName!);
        var claim = await _lab.Client.GetAsync<PersistentVolumeClaim>(
            "default",
            $"data-{pod.Metadata.Name}",
            cancellationToken
        );
        var volume = await _lab.Client.GetAsync<PersistentVolume>(null, claim.Spec!.VolumeName!, cancellationToken);
        var mounts = $"{machine.DataDirectory}/kubelet/pods/{pod.Metadata.Uid}/volumes/kubernetes.io~csi";
        var directory = volume.Spec!.Local?.Path
            ?? volume.Spec.HostPath?.Path
            ?? $"{mounts}/{volume.Metadata.Name}/mount";
        var common = "--name=fio --size=256m --overwrite=1 --direct=1 --ioengine=libaio --end_fsync=1 --time_based";
        var output = await machine.RunAsync(
            [
                "fio",
                "--output-format=json",
                $"--directory={directory}",
                $"--runtime={seconds}",
                .. $"{common} {options}".Split(' '),
            ],
            cancellationToken
        );
        var job = JsonElement.Parse(output).GetProperty("jobs")[0];
        return Rate("read") + Rate("write");

        double Rate(string direction) => job.GetProperty(direction).GetProperty("iops").GetDouble();
    }

    private async Task<double> PgbenchAsync(Database database, int clients, CancellationToken cancellationToken)
    {
        await database.ExecAsync(["pgbench", "--initialize", "--quiet", $"--scale={clients}"], cancellationToken);
        await database.QueryAsync("checkpoint", cancellationToken);
        var output = await database.ExecAsync(
            ["pgbench", $"--client={clients}", $"--time={seconds}"],
            cancellationToken
        );
        return double.Parse(output.Split("tps = ")[1].Split(' ')[0], CultureInfo.InvariantCulture);
    }
}
