using System.CommandLine;
using Trireme.Cluster;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Phases;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.StorageSetup;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Backup;

/// <summary><c>trireme restore</c>: brings a cluster back from a snapshot, on one of its servers or on a bare machine.</summary>
internal static class RestoreCommand
{
    public static Command Create()
    {
        var snapshot = SnapshotOptions.Name();
        var from = SnapshotOptions.Target();
        var key = SnapshotOptions.Key();
        var gone = OthersAreGone();
        var replace = new Option<bool>("--replace") { Description = "Replace the data of a running etcd cluster with the snapshot" };
        var dataDirectory = MachineOptions.DataDirectory();
        var node = MachineOptions.NodeName();
        var address = ComponentFlags.Address("--advertise-address", "On a new machine: IP address to advertise to the cluster");
        var zone = SettingFlags.Create("zone");
        var virtualIP = ComponentFlags.Address("--virtual-ip", "On a new machine: a new virtual IP for the cluster");
        var images = MachineOptions.ImageArchive();
        var engines = MachineOptions.Engines();
        var noInstall = MachineOptions.NoInstall();
        var noService = MachineOptions.NoService();
        var dryRun = MachineOptions.DryRun();
        var verbosity = ComponentFlags.Verbosity();
        return new Command("restore", "Restore the cluster from a snapshot, on one of its servers or a new machine")
        {
            snapshot, from, key, gone, replace, dataDirectory, node, address, zone, virtualIP, images, engines, noInstall, noService, dryRun, verbosity,
        }.Runs(async (parsed, cancellationToken) =>
        {
            var directory = MachineOptions.Directory(parsed, dataDirectory);
            var present = MachineConfig.TryLoad(directory);
            MachineSetup.EnsureRestorable(directory, present);
            using var opened = await OpenAsync(directory, parsed.GetRequiredValue(snapshot), parsed.GetValue(from), parsed.GetValue(key), cancellationToken);
            var config = present ?? new MachineConfig
            {
                Name = parsed.GetRequiredValue(node),
                AdvertiseAddress = parsed.GetValue(address) ?? MachineOptions.DefaultAddress(),
                Zone = parsed.GetValue(zone),
                Engines = parsed.GetValue(engines),
                EngineFolder = EngineFolder.Given(),
                CreatedCluster = true,
            }.WithClusterYaml(opened.Manifest.Settings);
            using var loggers = MachineOptions.Loggers(parsed, verbosity, TimeProvider.System);
            using var context = new PhaseContext(directory, config with { VirtualIP = parsed.GetValue(virtualIP) ?? config.VirtualIP }, loggers, TimeProvider.System)
            {
                Say = Console.WriteLine,
                ImageArchive = parsed.GetValue(images),
                MayInstall = !parsed.GetValue(noInstall),
                MayInstallService = !parsed.GetValue(noService),
            };
            var consent = new ReplacementConsent(parsed.GetValue(gone), parsed.GetValue(replace));
            await PhaseRunner.RunAsync(RestorePhases.Restore(opened, consent, isBare: present is null), context, parsed.GetValue(dryRun), cancellationToken);
            if (!parsed.GetValue(dryRun))
            {
                var join = JoinCommandLine.Create(directory, context.Config, context.Token!, (context.ServerToken!, context.CertificateKey!));
                Console.WriteLine($"""

                    The cluster is restored, with this machine as its only server. On each server that still has its disk, run:
                      trireme etcd join
                    On each new server, run the following. To reuse a lost machine's name, run 'kubectl delete node NAME' first.
                      {join.Server}
                    """);
                if (StorageLifeCycle.IsUsed(directory))
                {
                    await new StorageLifeCycle(context.Admin(), context.Time, text => StorageText.Say($"[storage] {text}")).ListOrphansAsync(cancellationToken);
                }
            }

            return ExitCode.Done;
        });
    }

    public static Option<bool> OthersAreGone() => new("--others-are-gone")
    {
        Description = "Confirm that unreachable servers are powered off and stay off until they rejoin",
    };

    private static async Task<OpenedSnapshot> OpenAsync(MachineDirectory directory, string name, string? from, RecoveryKey? key, CancellationToken cancellationToken)
    {
        using var locations = SnapshotOptions.Open(directory, from);
        var (target, found) = await SnapshotOptions.FindAsync(directory, name, locations, cancellationToken);
        if (SnapshotOptions.ClusterOf(directory) is { } own)
        {
            await using var beginning = await target.OpenAsync(found, cancellationToken);
            var header = await SnapshotArchive.ReadHeaderAsync(beginning, cancellationToken);
            if (header.Cluster != own)
            {
                throw new SnapshotException(
                    $"{found} belongs to another cluster ({header.Cluster}; this one is {own}): choose one from 'trireme snapshot list', or erase this machine with 'trireme reset' first");
            }
        }

        await using var stream = await target.OpenAsync(found, cancellationToken);
        return await OpenedSnapshot.OpenAsync(name, stream, SnapshotOptions.KeyOf(directory, key), directory, TimeProvider.System, cancellationToken);
    }
}
