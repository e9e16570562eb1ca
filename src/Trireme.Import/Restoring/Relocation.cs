using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Import.Reading;
using Trireme.Import.Selecting;

namespace Trireme.Import.Restoring;

/// <summary>Moves saved objects to another namespace.</summary>
/// <param name="from">Their namespace.</param>
/// <param name="to">The new one.</param>
/// <param name="isCopy">Whether the original exists, and so must keep its addresses, traffic and scheduled work.</param>
internal sealed class Relocation(string from, string to, bool isCopy)
{
    private const string ReleaseNamespace = "meta.helm.sh/release-namespace";

    public void Apply(IReadOnlyList<ImportItem> items)
    {
        var namespaced = items
            .Where(item => item.Resource.Namespaced)
            .Select(item => item.Resource.Kind)
            .Concat(BuiltInResources.All.Where(resource => resource.Namespaced).Select(resource => resource.Kind))
            .ToHashSet();
        foreach (var item in items)
        {
            var metadata = item.Source.Metadata;
            if (item.Kind == "Namespace" && item.Name == from)
            {
                (metadata.Name, metadata.OwnerReferences) = (to, null);
            }
            else if (item.Namespace == from)
            {
                metadata.Namespace = to;
                Move(item, document => namespaced.Contains(document.Kind));
            }
            else if (
                item.Kind is not ("CustomResourceDefinition" or "StorageClass" or "PriorityClass" or "RuntimeClass")
            )
            {
                item.Skip("outside the namespace");
            }
        }
    }

    private static void Separate(ImportItem item)
    {
        var spec = item.Source.Spec;
        if (item.Kind == "Ingress" || item.Resource.Group == "gateway.networking.k8s.io")
        {
            item.Skip("routes traffic", "Not copied, because it would compete with the original for requests");
        }
        else if (item.Kind is "CronJob" or "Job" && !DerivedObjects.IsFinished(item))
        {
            spec!["suspend"] = true;
            item.Warnings.Add("It is suspended, because the original does its work");
        }
        else if (item.Kind == "Service" && spec is not null)
        {
            var isHeadless = spec.Text("clusterIP") == "None";
            spec.RemoveAll(field =>
                field is "healthCheckNodePort" or "loadBalancerIP" or "externalIPs"
                || (!isHeadless && field is "clusterIP" or "clusterIPs")
            );
            spec.Objects("ports").ToList().ForEach(port => port.Remove("nodePort"));
            item.Source.Root.Remove("status");
        }
    }

    private void Move(ImportItem item, Func<ApiDocument, bool> isNamespaced)
    {
        if (item.Annotation(ReleaseNamespace) == from)
        {
            item.Source.Metadata.SetAnnotation(ReleaseNamespace, to);
        }

        if (item.IsHelmRecord)
        {
            new HelmRecord(item.Source).Move(from, to, isNamespaced);
        }

        foreach (var subject in item.Kind == "RoleBinding" ? item.Source.Root.Objects("subjects") : [])
        {
            subject.SetOrRemove("namespace", subject.Text("namespace") == from ? to : subject.Text("namespace"));
        }

        if (isCopy)
        {
            Separate(item);
        }
    }
}
