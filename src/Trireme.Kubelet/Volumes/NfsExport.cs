using Trireme.Api.Models.Core.V1;

namespace Trireme.Kubelet.Volumes;

/// <summary>A directory on an NFS server, with its comma-separated mount options.</summary>
internal sealed record NfsExport(string Server, string Path, bool ReadOnly, string Options = "")
{
    // Deprecated, but Kubernetes still prefers it to the field.
    private const string OptionsAnnotation = "volume.beta.kubernetes.io/mount-options";

    public static NfsExport Of(NFSVolumeSource source) =>
        new(source.Server ?? "", source.Path ?? "", source.ReadOnly == true);

    /// <summary>Null for another type of volume.</summary>
    /// <exception cref="VolumeException">It is declared as a block device.</exception>
    public static NfsExport? Of(PersistentVolume volume)
    {
        if (volume.Spec is not { Nfs: { } source } spec)
        {
            return null;
        }

        if (spec.VolumeMode == PersistentVolumeMode.Block)
        {
            throw new VolumeException("an NFS volume cannot have volumeMode Block");
        }

        var annotated = volume.Metadata.Annotations?.GetValueOrDefault(OptionsAnnotation);
        return Of(source) with { Options = annotated ?? string.Join(',', spec.MountOptions ?? []) };
    }

    /// <summary>The arguments of mount.nfs.</summary>
    /// <exception cref="VolumeException">The server or path is invalid.</exception>
    public string[] MountArguments(string mountPoint)
    {
        var hostType = Uri.CheckHostName(Server);
        if (hostType is UriHostNameType.Unknown or UriHostNameType.Basic || Server.StartsWith('-'))
        {
            throw new VolumeException($"NFS server \"{Server}\" must be a host name or an IP address, without a port");
        }

        if (!Path.StartsWith('/') || Path.Any(char.IsControl))
        {
            throw new VolumeException("the NFS path must be absolute and contain no control characters");
        }

        // The kubelet retries, and reports each error. With "bg", mount.nfs would succeed before it has mounted.
        // Where options conflict, the last one counts.
        var options = Options
            .Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Where(option => option != "bg")
            .Prepend("retry=0");
        var host = hostType == UriHostNameType.IPv6 ? $"[{Server.Trim('[', ']')}]" : Server;
        return [$"{host}:{Path}", mountPoint, "-o", string.Join(',', ReadOnly ? options.Append("ro") : options)];
    }
}
