using Trireme.Api;
using Trireme.Import.Reading;

namespace Trireme.Import.Planning;

/// <summary>Sorts objects into batches, each of which needs only earlier ones.</summary>
internal static class WriteOrder
{
    private enum Stage
    {
        Definitions,
        Accounts,
        Configuration,

        // Before workloads: an operator that starts without its Secrets generates new passwords.
        CustomResources,
        Workloads,

        // Helm lists a release only once its objects exist.
        Releases,

        // These could reject the objects above, which the source has already admitted.
        Policies,
        Webhooks,
    }

    public static IEnumerable<IEnumerable<ImportItem>> Batches(IEnumerable<ImportItem> items)
    {
        var positions = new Dictionary<ImportItem, (Stage Stage, int Depth)>();
        return items.GroupBy(PositionOf).OrderBy(batch => batch.Key);

        (Stage Stage, int Depth) PositionOf(ImportItem item)
        {
            // Adding the item before visiting its owners ends a cycle.
            if (positions.TryAdd(item, (StageOf(item), 0)))
            {
                positions[item] = item
                    .Owners.Select(PositionOf)
                    .Select(owner => (owner.Stage, owner.Depth + 1))
                    .Append(positions[item])
                    .Max();
            }

            return positions[item];
        }
    }

    private static Stage StageOf(ImportItem item) =>
        item.Kind switch
        {
            "Namespace"
            or "CustomResourceDefinition"
            or "StorageClass"
            or "IngressClass"
            or "PriorityClass"
            or "RuntimeClass" => Stage.Definitions,
            "ServiceAccount" or "Role" or "ClusterRole" => Stage.Accounts,

            // Before the target can give its address to another Service.
            "Service" when ServiceAddresses.PinnedClusterIP(item) is not null => Stage.Accounts,

            // A token is deleted if its account, which may have an owner, does not exist yet.
            "Secret" when item.Source.Root.Text("type") == WellKnownSecretTypes.ServiceAccountToken => Stage.Workloads,
            "Ingress" => Stage.Workloads,
            "APIService" or "ResourceQuota" or "ValidatingAdmissionPolicyBinding" or "MutatingAdmissionPolicyBinding" =>
                Stage.Policies,
            _ when item.IsWebhook => WebhookRules.CanBlockCluster(item) ? Stage.Webhooks : Stage.Policies,
            _ when item.IsHelmRecord => Stage.Releases,
            _ when item.PodSpec is not null => Stage.Workloads,
            _ => ImportItem.IsBuiltIn(item.Resource.Group) ? Stage.Configuration : Stage.CustomResources,
        };
}
