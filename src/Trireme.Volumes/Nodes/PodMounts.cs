using Trireme.Ceph.Mounts;

namespace Trireme.Volumes.Nodes;

/// <summary>The bind mounts through which pods reach a staged volume.</summary>
internal static class PodMounts
{
    public static async Task PublishAsync(
        ClientDirectory client,
        VolumeSpec spec,
        string target,
        bool readOnly,
        CancellationToken cancellationToken
    )
    {
        var source = (spec.IsBlock ? client.FindDevice() : MountEntry.At(client.Mount)?.Path)
            ?? throw new IOException($"volume {spec.Handle} is no longer staged");

        // A read-only mount does not protect a device, and privileged containers bypass the device cgroup.
        if (spec.IsBlock && readOnly && !spec.IsReadOnly)
        {
            source = client.FindReadOnlyDevice()
                ?? await LoopDevice.AttachAsync(source, readOnly: true, cancellationToken);
        }

        // An existing mount may be from an interrupted call, or of an earlier client.
        await UnpublishAsync(target, cancellationToken);
        if (spec.IsBlock)
        {
            await File.WriteAllTextAsync(target, "", cancellationToken);
        }
        else
        {
            Directory.CreateDirectory(target);
        }

        List<string> options = ["bind", .. spec.BindOptions];
        if (readOnly || spec.IsReadOnly)
        {
            options.Add("ro");
        }

        await HostTool.RunAsync(
            ["mount", client.MountTableArgument, "-o", string.Join(',', options), source, target],
            cancellationToken
        );
    }

    public static async Task UnpublishAsync(string target, CancellationToken cancellationToken)
    {
        await MountEntry.DetachAsync(target, force: false, cancellationToken);
        if (File.Exists(target))
        {
            File.Delete(target);
        }
        else if (Directory.Exists(target) && !Directory.EnumerateFileSystemEntries(target).Any())
        {
            Directory.Delete(target);
        }
    }
}
