using System.CommandLine;
using Trireme.Api;
using Trireme.Kubelet.Volumes;
using Trireme.Output;

namespace Trireme.Commands.Components;

/// <summary>Runs in the recycler pod. It takes no path, so no typo can delete data.</summary>
internal static class RecycleVolumeCommand
{
    public static Command Create() =>
        new Command("recycle-volume", "Delete the files of the recycler pod's volume") { Hidden = true }.Runs(
            (_, _) =>
            {
                VolumeScrubber.Scrub(ClusterDefaults.RecyclerMountPath);
                return Task.FromResult(ExitCode.Done);
            }
        );
}
