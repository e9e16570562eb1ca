using Trireme.Api.Models.Core.V1;
using Trireme.Api.Selectors;
using Trireme.Api.Volumes;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.VolumeBinding;

/// <summary>For which nodes a volume can be made for a claim: where its class allows it, and where its driver says that there is room.</summary>
internal sealed class ProvisioningPlaces
{
    private readonly List<TopologySelectorTerm> _allowed;

    // Null where nobody keeps count.
    private readonly List<LabelRequirements>? _withRoom;

    public ProvisioningPlaces(PersistentVolumeClaim claim, IVolumeLister volumes)
    {
        var className = claim.Spec?.StorageClassName ?? "";
        var storageClass = volumes.Class(className);
        _allowed = storageClass?.AllowedTopologies ?? [];

        // The room of one that is being made already may be its own by now.
        if (volumes.Driver(storageClass?.Provisioner ?? "")?.Spec?.StorageCapacity == true && claim.Metadata.Annotations?.ContainsKey(VolumeClaims.SelectedNode) != true)
        {
            var size = claim.Spec?.Resources?.Requests?.GetValueOrDefault("storage") ?? default;
            _withRoom =
            [
                .. volumes.Capacities(className).Where(c => c.NodeTopology is not null && (c.MaximumVolumeSize ?? c.Capacity) is { } room && room >= size)
                    .Select(c => LabelRequirements.Of(c.NodeTopology)),
            ];
        }
    }

    public bool Allows(NodeInfo node) => _allowed.Count == 0 || _allowed.Exists(term =>
        term.MatchLabelExpressions is { Count: > 0 } all && all.TrueForAll(e => node.Labels.TryGetValue(e.Key ?? "", out var value) && e.Values?.Contains(value) == true));

    public bool HasRoom(NodeInfo node) => _withRoom?.Exists(place => place.Matches(node.Labels)) != false;
}
