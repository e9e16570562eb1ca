using System.Globalization;
using Trireme.Primitives;

namespace Trireme.Cluster.Daemons;

/// <summary>The data of this machine's monitor.</summary>
internal sealed class MonitorStore(CephDirectory directory, string node, LocalDaemons daemons)
{
    private const string EpochFile = "trireme-epoch";

    private readonly CephDaemon _daemon = CephDaemon.OfNode(CephDaemon.Monitor, node);

    public bool Exists => Directory.Exists(Data);

    private string Data => _daemon.DataIn(directory);

    private string Map => Path.Combine(directory.Root, "monmap");

    /// <summary>The <see cref="CephCluster.Epoch"/> for which the store was created or last rewritten.</summary>
    private long Epoch =>
        Path.Combine(Data, EpochFile) is var file
        && File.Exists(file)
        && long.TryParse(File.ReadAllText(file), CultureInfo.InvariantCulture, out var epoch)
            ? epoch
            : 0;

    /// <summary>
    /// Creates the store if needed. The monitor then copies the others' data and joins them by itself.
    /// </summary>
    public async Task EnsureAsync(CephCluster cluster, CancellationToken cancellationToken)
    {
        // A monitor that has been removed refuses to join again with its old data.
        if (!cluster.HasMonitor(node) && Epoch < cluster.Epoch)
        {
            await RetireAsync(cancellationToken);
        }

        if (!Exists)
        {
            var staging = Path.Combine(directory.Root, "mon.new");
            LocalDaemons.DeleteDirectory(staging);
            await EditMapAsync(
                ["--create", "--clobber", "--enable-all-features", "--fsid", $"{cluster.Fsid}", .. Additions(cluster)],
                cancellationToken
            );
            await RunAsync(
                ["--mkfs", "--monmap", Map, "--keyring", directory.MonitorKeyring, "--mon-data", staging],
                cancellationToken
            );
            LocalDaemons.EnsureFile(Path.Combine(staging, EpochFile), $"{cluster.Epoch}");

            // ceph-mon does not flush its copy of the key.
            PrivateFile.Write(
                Path.Combine(staging, "keyring"),
                File.ReadAllText(directory.MonitorKeyring),
                durable: true
            );
            PrivateFile.CreateDirectory(Path.GetDirectoryName(Data)!);
            AtomicFile.Move(staging, Data);
        }

        await daemons.EnableAsync(_daemon, cancellationToken);
    }

    /// <summary>Keeps a member running, after giving it a monitor map that was decided without a quorum.</summary>
    public async Task ResumeAsync(CephCluster cluster, CancellationToken cancellationToken)
    {
        if (!Exists || !cluster.HasMonitor(node))
        {
            return;
        }

        if (Epoch < cluster.RewriteEpoch)
        {
            await daemons.StopAsync(_daemon, cancellationToken);
            await RunAsync(["--extract-monmap", Map], cancellationToken);
            var removals = (await EditMapAsync(["--print"], cancellationToken))
                .Split('\n')
                .Select(line => line.Split(" mon."))
                .Where(parts => parts.Length == 2)
                .SelectMany(parts => new[] { "--rm", parts[1].Split(';')[0] });
            await EditMapAsync([.. removals], cancellationToken);
            await EditMapAsync([.. Additions(cluster)], cancellationToken);
            await RunAsync(["--inject-monmap", Map], cancellationToken);
            LocalDaemons.EnsureFile(Path.Combine(Data, EpochFile), $"{cluster.Epoch}");
        }

        await daemons.EnableAsync(_daemon, cancellationToken);
    }

    /// <summary>Stops the monitor and moves its data aside, in place of any that was moved aside earlier.</summary>
    public async Task RetireAsync(CancellationToken cancellationToken)
    {
        if (Exists)
        {
            var former = Path.Combine(directory.Root, "mon.removed");
            await daemons.StopAsync(_daemon, cancellationToken);
            LocalDaemons.DeleteDirectory(former);
            AtomicFile.Move(Data, former);
        }
    }

    private static IEnumerable<string> Additions(CephCluster cluster) =>
        cluster.Monitors.SelectMany(m => new[] { "--addv", m.Name, CephConfig.MonitorAddress(m.Address) });

    private Task<string> EditMapAsync(string[] arguments, CancellationToken cancellationToken) =>
        CephPrograms.RunAsync("monmaptool", [Map, .. arguments], cancellationToken);

    private Task<string> RunAsync(string[] arguments, CancellationToken cancellationToken) =>
        CephPrograms.RunAsync(_daemon.Program, ["-c", directory.Config, "-i", node, .. arguments], cancellationToken);
}
