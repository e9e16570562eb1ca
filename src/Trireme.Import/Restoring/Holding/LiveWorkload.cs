using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Schema;
using Trireme.Import.Reading;
using Trireme.Import.Selecting;

namespace Trireme.Import.Restoring.Holding;

/// <summary>What creates pods in the cluster now: a built-in workload, a bare pod, or an operator's custom resource.</summary>
/// <param name="Kind">As in <see cref="ImportItem.Kind"/>.</param>
/// <param name="Name">Its name.</param>
/// <param name="Uid">Its UID.</param>
/// <param name="Members">Its pods, Jobs and ReplicaSets, and the workload itself if it is built in.</param>
internal sealed record LiveWorkload(string Kind, string Name, string Uid, IReadOnlyList<ImportItem> Members)
{
    // Owners are listed after what they own, so that none is missing for having been created in between.
    private static readonly ResourceInfo[] s_kinds =
    [
        Pod.Resource,
        Job.Resource,
        ReplicaSet.Resource,
        ReplicationController.Resource,
        Deployment.Resource,
        StatefulSet.Resource,
        DaemonSet.Resource,
        CronJob.Resource,
    ];

    public string Key => $"{Kind}/{Name}";

    /// <summary>Null for a custom resource, and for a workload that has been deleted.</summary>
    public ImportItem? Root => Members.FirstOrDefault(member => member.Source.Metadata.Uid == Uid);

    public bool IsCustom => Kind.Contains('.', StringComparison.Ordinal);

    public IEnumerable<ImportItem> Pods => Members.Where(member => member.Kind == "Pod");

    /// <summary>The members that run or can create pods.</summary>
    public IEnumerable<ImportItem> Unfinished => Members.Where(member => !DerivedObjects.IsFinished(member));

    public IEnumerable<ImportItem> ActiveReplicaSets =>
        Members.Where(member => member.Kind == "ReplicaSet" && member.Source.Spec?.GetInt32("replicas") > 0);

    /// <summary>What its pods, and what creates them, have as owners. A pod's author chooses its references freely.</summary>
    public IEnumerable<string> OwnerUids =>
        Members
            .Where(member => member.Kind != "Pod")
            .Select(member => member.Source.Metadata.Uid!)
            .Prepend(Uid)
            .Where(uid => Guid.TryParse(uid, out _))
            .Distinct();

    public static async Task<List<LiveWorkload>> ListAsync(
        ObjectClient client,
        string space,
        CancellationToken cancellationToken
    )
    {
        var objects = new List<ImportItem>();
        foreach (var kind in s_kinds)
        {
            objects.AddRange(await client.ListAsync(kind, space, cancellationToken));
        }

        var byUid = objects.ToDictionary(item => item.Source.Metadata.Uid!);
        return
        [
            .. objects
                .GroupBy(item => RootOf(item, byUid))
                .Where(group => group.Key.Kind != "Node")
                .Select(group => new LiveWorkload(group.Key.Kind, group.Key.Name, group.Key.Uid, [.. group])),
        ];
    }

    public static ApiObject? ControllerOf(ApiDocument document) =>
        document
            .Metadata.Node.Objects("ownerReferences")
            .FirstOrDefault(owner => owner.GetBoolean("controller") == true);

    public bool Mounts(IReadOnlyCollection<string> claims) =>
        Unfinished.Any(member => PodReferences.Mounts(member, claims));

    public override string ToString() => $"{Kind} {Name}";

    private static (string Kind, string Name, string Uid) RootOf(ImportItem item, Dictionary<string, ImportItem> byUid)
    {
        HashSet<ImportItem> seen = [item];
        while (byUid.GetValueOrDefault(ControllerOf(item.Source).Text("uid")) is { } owner && seen.Add(owner))
        {
            item = owner;
        }

        // An operator's StatefulSet is saved and restored itself. Its pods and Jobs are not.
        if (item.Kind is "Pod" or "Job" && ControllerOf(item.Source) is { } reference)
        {
            var (group, kind) = (GroupVersion.Of(reference.Text("apiVersion")).Group, reference.Text("kind"));
            return (
                ImportItem.IsBuiltIn(group) ? kind : $"{kind}.{group}",
                reference.Text("name"),
                reference.Text("uid")
            );
        }

        return (item.Kind, item.Name, item.Source.Metadata.Uid!);
    }
}
