using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>The node's half of the agreement by which no volume is detached under a mount.</summary>
/// <remarks>
/// The node lists a volume in <c>volumesInUse</c> before it mounts it, and mounts it only when one version of its Node has it there and in <c>volumesAttached</c>.
/// The controller takes it out of <c>volumesAttached</c> before it detaches, and only from a version that has it not in use. Both read with a quorum:
/// a machine that comes back alone mounts nothing that may be another's by now.
/// </remarks>
internal sealed class Attachments(string nodeName, Publications publications, IApiClient client, TimeProvider time)
{
    private static readonly TimeSpan s_look = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_askAgain = TimeSpan.FromSeconds(1);

    private volatile IReadOnlyList<string> _told = [];

    /// <summary>The node as it was last heard of; spares requests while the volume is not there.</summary>
    public Func<Node?> Node { get; set; } = () => null;

    /// <summary>Called when <see cref="InUse"/> may have changed.</summary>
    public Action? Changed { get; set; }

    /// <summary>How long one try waits for a volume.</summary>
    public TimeSpan Patience { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>For the one who writes the node's status, before each write.</summary>
    public IReadOnlyList<string> InUse() => _told = [.. publications.All.Where(p => p.IsAttached).Select(p => p.Id.UniqueName).Distinct().Order(StringComparer.Ordinal)];

    /// <summary>Name of a volume's VolumeAttachment to this node.</summary>
    public string NameOf(CsiVolumeId id) => id.AttachmentName(nodeName);

    /// <summary>Waits until a volume that is noted as in use may be mounted, and returns what its driver said when it attached it; null when patience ends.</summary>
    /// <exception cref="ApiUnavailableException">The API is away, or has no quorum.</exception>
    public async Task<Dictionary<string, string>?> WaitAsync(CsiVolumeId id, CancellationToken cancellationToken)
    {
        Changed?.Invoke();
        var (began, confirmed) = (time.GetTimestamp(), client.Confirmed());
        do
        {
            // A status without the volume may be on its way until the next one has been asked for.
            var looksAttached = _told.Contains(id.UniqueName) && Lists(Node(), id);
            if (looksAttached
                && Lists(await confirmed.FindAsync<Node>(null, nodeName, cancellationToken), id)
                && await confirmed.FindAsync<VolumeAttachment>(null, NameOf(id), cancellationToken) is { Metadata.DeletionTimestamp: null, Status.Attached: true } found)
            {
                return found.Status.AttachmentMetadata ?? [];
            }

            await Task.Delay(looksAttached ? s_askAgain : s_look, time, cancellationToken);
        }
        while (time.GetElapsedTime(began) < Patience);

        return null;
    }

    private static bool Lists(Node? node, CsiVolumeId id) =>
        node?.Status is { VolumesInUse: { } used, VolumesAttached: { } attached } && used.Contains(id.UniqueName) && attached.Exists(v => v.Name == id.UniqueName)
        && node.Spec?.Taints?.Exists(t => t.Key == WellKnownTaints.OutOfService) != true; // its volumes are being taken away
}
