using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>Where the data of volumes is, and which volumes share it.</summary>
internal sealed class VolumeLocations(IIndexer<Node> nodes)
{
    /// <summary>Normalized, with a final slash; null for a volume without a path.</summary>
    public static string? DirectoryOf(PersistentVolumeSpec? spec) =>
        (spec?.Nfs?.Path ?? spec?.HostPath?.Path ?? spec?.Local?.Path) is { } path
            ? "/" + string.Concat(path.Split('/').Where(part => part is not ("" or ".")).Select(part => part + "/"))
            : null;

    public List<string> NodesOf(PersistentVolume volume)
    {
        var terms = volume.Spec?.NodeAffinity?.Required is { } required ? new NodeTerms(required) : null;
        return
        [
            .. nodes
                .List()
                .Where(node => terms?.Match(node.Metadata.Name!, node.Metadata.Labels) != false)
                .Select(node => node.Metadata.Name!),
        ];
    }

    public bool Overlaps(PersistentVolume first, PersistentVolume second) =>
        Contains(first, second) || Contains(second, first);

    /// <summary>Whether deleting a volume's data would delete all data of another volume.</summary>
    public bool Contains(PersistentVolume volume, PersistentVolume other)
    {
        if (other.Metadata.Name == volume.Metadata.Name)
        {
            return false;
        }

        if (volume.Spec?.Csi is { } csi)
        {
            return other.Spec?.Csi?.Driver == csi.Driver && other.Spec?.Csi?.VolumeHandle == csi.VolumeHandle;
        }

        var server = volume.Spec?.Nfs?.Server;
        return DirectoryOf(volume.Spec) is { } own
            && DirectoryOf(other.Spec)?.StartsWith(own, StringComparison.Ordinal) == true
            && server == other.Spec?.Nfs?.Server
            && (server is not null || NodesOf(volume).Intersect(NodesOf(other)).Any());
    }
}
