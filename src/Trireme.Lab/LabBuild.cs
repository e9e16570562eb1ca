using Trireme.Cluster.Images;
using Trireme.Cluster.Upgrades;

namespace Trireme.Lab;

/// <summary>Moves the lab of a checkout to the checkout's current build.</summary>
internal static class LabBuild
{
    /// <summary>Stops the lab if another build of this checkout started it. The caller starts it again.</summary>
    public static async Task StopIfOutdatedAsync(
        LabHost lab,
        Action<string, string> report,
        CancellationToken cancellationToken
    )
    {
        var file = Path.Combine(lab.Store.FolderOf(lab.Spec.Name), "build");
        var checkout = Path.GetFullPath("../..", lab.Program) + "\n";
        var current = $"{checkout}{ProgramHash.Of(lab.Program)}";
        var recorded = File.Exists(file) ? await File.ReadAllTextAsync(file, cancellationToken) : "";
        var isOurs = recorded.StartsWith(checkout, StringComparison.Ordinal);
        if (!isOurs && lab.Spec.Machines.Any(lab.IsOn))
        {
            // The lab may belong to an installed binary, or run a newer version.
            report("", "this checkout has no record of starting the lab: running machines keep their binary");
            return;
        }

        if (isOurs && recorded != current)
        {
            report("", "restarting the lab with the new build");
            await (
                lab.Spec.Simulated
                    ? lab.Simulation.StopAsync(cancellationToken)
                    : StopMachinesAsync(lab, report, cancellationToken)
            );
        }

        await File.WriteAllTextAsync(file, current, cancellationToken);
    }

    private static async Task StopMachinesAsync(
        LabHost lab,
        Action<string, string> report,
        CancellationToken cancellationToken
    )
    {
        // Cluster DNS runs from the image, so the image must be there before the containers restart.
        var images = new FileInfo(lab.Store.ImagesOf(lab.Spec.Name));
        await TriremeImages.EnsureArchiveAsync(images.FullName, lab.Program, cancellationToken);
        await Task.WhenAll(lab.Spec.Nodes.Select(node => LoadImagesAsync(node.Name)));
        await Task.WhenAll(lab.Spec.Machines.Select(m => lab.Machine(m.Name).PowerOffAsync(cancellationToken)));

        async Task LoadImagesAsync(string name)
        {
            try
            {
                // An import on a frozen machine would wait forever.
                await lab.Machine(name).ReviveAsync(cancellationToken);
                await lab.Machine(name).LoadImagesAsync(images, cancellationToken);
            }
            catch (LabException error)
            {
                // The old build may be too broken for this, and must still be replaced.
                report(name, $"keeps its old image until you run 'trireme lab load {images}': {error.Message}");
            }
        }
    }
}
