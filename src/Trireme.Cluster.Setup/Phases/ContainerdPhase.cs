using Trireme.Cluster.Engines;
using Trireme.Cluster.Images;
using Trireme.Cluster.Supervision;

namespace Trireme.Cluster.Phases;

/// <summary>containerd's configuration, and the images that a cluster needs before it can reach any registry.</summary>
internal static class ContainerdPhase
{
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    public static Phase Configuration() => new(
        "containerd",
        "containerd is configured",
        context => [$"write {context.Directory.ContainerdConfig}"],
        (context, _) =>
        {
            ContainerdConfig.Write(context.Directory, context.Engines);
            return Task.CompletedTask;
        });

    public static Phase Images() => new(
        "images",
        "the system images are imported into containerd",
        context => [$"import {context.ImageArchive ?? "images built from this binary"} into containerd"],
        ImportAsync);

    private static async Task ImportAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var archive = context.ImageArchive;
        if (archive is null)
        {
            archive = Path.Combine(context.Directory.Root, "images", "trireme.tar");
            await TriremeImages.EnsureArchiveAsync(archive, Environment.ProcessPath!, cancellationToken);
        }
        else if (!File.Exists(archive))
        {
            throw new PhaseException($"The image archive {archive} does not exist: check --image-tar");
        }

        var images = new ContainerdImages(context.Engines.Find("ctr") ?? "ctr", context.Directory.ContainerdSocket);
        await WaitForSocketAsync(context, cancellationToken);
        var start = context.Time.GetTimestamp();
        while (true)
        {
            // The socket is there before every plugin behind it works, so success is the only sign.
            var failure = await images.ImportAsync(archive, cancellationToken);
            if (failure is null)
            {
                return;
            }

            if (context.Time.GetElapsedTime(start) > s_patience)
            {
                throw new PhaseException($"[images] Importing {archive} failed: {failure} (see {context.Directory.LogOf(MachineComponents.Containerd)})");
            }

            await Task.Delay(s_poll, context.Time, cancellationToken);
        }
    }

    private static async Task WaitForSocketAsync(PhaseContext context, CancellationToken cancellationToken)
    {
        var start = context.Time.GetTimestamp();
        while (!File.Exists(context.Directory.ContainerdSocket))
        {
            if (context.Time.GetElapsedTime(start) > PhaseContext.StartupTimeout)
            {
                var log = context.Directory.LogOf(MachineComponents.Containerd);
                throw new PhaseException($"[images] containerd is not running (see {log})");
            }

            await Task.Delay(s_poll, context.Time, cancellationToken);
        }
    }
}
