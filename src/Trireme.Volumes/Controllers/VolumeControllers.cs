using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;

namespace Trireme.Volumes.Controllers;

/// <summary>What the controllers need. Both clients must have administrator rights.</summary>
public sealed record VolumeControllerOptions(
    IApiClient Client,
    CephClient Ceph,
    TimeProvider Time,
    Random Random,
    ILoggerFactory Loggers
);

/// <summary>The cluster side of the replicated StorageClass, in place of CSI's sidecar containers.</summary>
public static class VolumeControllers
{
    /// <summary>Runs for one term of leadership.</summary>
    public static Task RunAsync(VolumeControllerOptions options, CancellationToken cancellationToken)
    {
        var logger = options.Loggers.CreateLogger("volume-controller");
        var events = new EventRecorder(options.Client, "volume-controller", null, logger, options.Time);
        var context = new VolumeContext(options, NewInformers(), events, logger);

        // These never sync while the CRDs are missing, which must not hold up a failover.
        var snapshotInformers = NewInformers();
        var objects = new DriverObjects(context, NewInformers());
        var cleanup = new Housekeeping(context);
        var trash = new ReplicatedTrash(context, options.Ceph);
        return Loops.RunTogetherAsync(
            cancellationToken,
            new Attacher(context).RunAsync,
            new Provisioner(context, forCopies: false).RunAsync,
            new Provisioner(context, forCopies: true).RunAsync,
            new CloneProtector(context).RunAsync,
            new Resizer(context).RunAsync,
            new Reclaimer(context, trash).RunAsync,
            trash.RunAsync,
            new SnapshotBinder(context, snapshotInformers).RunAsync,
            new Snapshotter(context, snapshotInformers).RunAsync,
            context.Informers.RunAsync,
            events.RunAsync,
            objects.RunAsync,
            cleanup.PurgeTrashAsync,
            cleanup.UnblockClientsAsync,
            async stop =>
            {
                await objects.Installed.WaitAsync(stop);
                await snapshotInformers.RunAsync(stop);
            }
        );

        InformerFactory NewInformers() =>
            new(options.Client, options.Loggers, options.Time, new Random(options.Random.Next()));
    }
}
