using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Import.Reading;
using Trireme.Import.Restoring.Copies;

namespace Trireme.Import.Restoring;

/// <summary>Moves saved objects to another namespace.</summary>
/// <param name="from">Their namespace.</param>
/// <param name="to">The new one.</param>
/// <param name="isolation">Null unless the original exists.</param>
internal sealed class Relocation(string from, string to, CopyIsolation? isolation)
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
                isolation?.Apply(item);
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
            subject["name"] = MoveAccounts(subject.Text("name"));
        }

        isolation?.Apply(item);
    }

    // A subject can also name the namespace's service accounts as a group, or one of them as a user.
    private string MoveAccounts(string subject) =>
        subject.Split(':') switch
        {
            ["system", "serviceaccounts", var space] when space == from => $"system:serviceaccounts:{to}",
            ["system", "serviceaccount", var space, var name] when space == from =>
                $"system:serviceaccount:{to}:{name}",
            _ => subject,
        };
}
