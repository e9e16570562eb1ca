using Trireme.Api.Disruption;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Api.Pods;
using Trireme.Api.Selectors;
using Trireme.Api.Volumes;
using Trireme.Import.Reading;

namespace Trireme.Import.Planning;

/// <summary>Finds what the target will do to a workload that Kubernetes would not.</summary>
/// <param name="items">Everything that was read from the source.</param>
/// <param name="target">The target's namespaces and classes.</param>
internal sealed class BehaviorChanges(List<ImportItem> items, List<ApiDocument> target)
{
    private readonly ILookup<(string Kind, string Namespace), ImportItem> _items = items.ToLookup(item =>
        (item.Kind, item.Namespace)
    );

    public IEnumerable<string> Of(ImportItem item)
    {
        if (
            item.Kind is not ("Deployment" or "StatefulSet" or "ReplicaSet" or "ReplicationController")
            || item.Source.Find("spec", "template")?.AsObject() is not { } json
        )
        {
            return [];
        }

        var template = ModelJson.Read<PodTemplateSpec>(json.ToUtf8());
        var pod = new Pod { Metadata = template.Metadata ?? new(), Spec = template.Spec ?? new() };
        var classes = item
            .Source.Spec.Objects("volumeClaimTemplates")
            .Select(claim => claim.Text("spec", "storageClassName"))
            .ToList();
        var generated = classes.ConvertAll(_ => new Volume { PersistentVolumeClaim = new() });
        classes.AddRange(VolumeClaims.NamesOf(pod).Select(claim => ClassOf(item.Namespace, claim)));
        pod.Spec.Volumes = [.. pod.Spec.Volumes ?? [], .. generated];

        var deployment = item.Kind == "Deployment" ? ModelJson.Read<Deployment>(item.Source.ToUtf8()) : null;
        var owner = deployment is null
            ? new FailoverOwner(item.Source.Root.Text("apiVersion"), item.Kind)
            : FailoverOwner.Of(deployment);
        var podNamespace = Find("Namespace", "", item.Namespace)?.Source;
        var settings = target.Find(found =>
            found.Kind == "Namespace" && found.Metadata.Name == FailoverSwitches.NamespaceName
        );
        var provisioners = classes.ConvertAll(ProvisionerOf);
        var facts = new WorkloadFacts(pod, owner, MetadataOf(podNamespace), MetadataOf(settings))
        {
            Deployment = deployment,
            Template = pod.Spec,
            Claims = new(
                AllReplicated: provisioners.Distinct().ToList() is [ReplicatedStorage.Driver],
                AnyLocal: provisioners.Contains(LocalVolumes.Provisioner),
                AnyExclusive: provisioners.Count > 0
            ),
            Services =
            [
                .. All<Service>(item.Namespace)
                    .Where(service => LabelRequirements.OfSet(service.Spec?.Selector).Matches(pod.Metadata.Labels)),
            ],
            Budgets =
            [
                .. All<PodDisruptionBudget>(item.Namespace)
                    .Where(budget => DisruptionBudgets.Selects(budget, pod.Metadata.Labels)),
            ],
        };
        return from prediction in new WorkloadForecast(facts).Predict()
            where prediction.DiffersFromKubernetes
            select $"Unlike in Kubernetes. {prediction.Title}: {prediction.Outcome} To change that: {prediction.Change}".TrimEnd(
                '.'
            );
    }

    private static ObjectMeta? MetadataOf(ApiDocument? space) =>
        space is null ? null : ModelJson.Read<Namespace>(space.ToUtf8()).Metadata;

    private IEnumerable<T> All<T>(string space)
        where T : class, IKubernetesObject<T> =>
        _items[(T.Resource.Kind, space)].Select(item => ModelJson.Read<T>(item.Source.ToUtf8()));

    private ImportItem? Find(string kind, string space, string name) =>
        _items[(kind, space)].FirstOrDefault(item => item.Name == name);

    private string ClassOf(string space, string claim) =>
        Find("PersistentVolumeClaim", space, claim)?.Source.Spec.Text("storageClassName") ?? "";

    private string? ProvisionerOf(string className)
    {
        var imported = Find("StorageClass", "", className);
        var existing = target.Find(found =>
            found.Kind == "StorageClass"
            && (
                className.Length == 0
                    ? found.Metadata.GetAnnotation(VolumeClaims.IsDefaultClass) == "true"
                    : found.Metadata.Name == className
            )
        );
        return (imported?.MappedTo ?? existing ?? imported?.Source)?.Root.Text("provisioner");
    }
}
