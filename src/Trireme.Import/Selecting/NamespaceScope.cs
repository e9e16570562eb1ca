using Trireme.Import.Reading;
using Trireme.Primitives;

namespace Trireme.Import.Selecting;

/// <summary>Narrows an import to some namespaces and the objects elsewhere that they need.</summary>
internal static class NamespaceScope
{
    public static List<ImportItem> Select(List<ImportItem> items, IReadOnlyList<string> namespaces)
    {
        if (
            namespaces
                .Except(items.Where(item => item.Kind == "Namespace").Select(item => item.Name))
                .FirstOrDefault() is
            { } missing
        )
        {
            throw new ConfigurationException($"The source has no namespace \"{missing}\"");
        }

        // Other namespaces may not exist in the target.
        var candidates = items.FindAll(item =>
            item.Namespace is "" or "kube-system" || namespaces.Contains(item.Namespace)
        );
        var selected = candidates.FindAll(item => NamespacesOf(item).Any(namespaces.Contains));
        var needed = selected.SelectMany(Needs).ToHashSet();
        selected.AddRange(candidates.Where(item => needed.Contains((item.Kind, item.Name))));

        // An operator needs the definitions that its roles name, even while they have no objects.
        var groups = selected
            .SelectMany(item =>
                item.Source.Root.Objects("rules")
                    .SelectMany(rule => rule.Strings("apiGroups"))
                    .Append(item.Resource.Group)
            )
            .ToHashSet();
        return
        [
            .. selected.Union(
                candidates.Where(item =>
                    item.Kind == "CustomResourceDefinition" && groups.Contains(item.Source.Spec.Text("group"))
                )
            ),
        ];
    }

    private static IEnumerable<string> NamespacesOf(ImportItem item) =>
        [
            item.Kind == "Namespace" ? item.Name : item.Namespace,
            item.Release?.Namespace ?? "",
            .. item.Backends.Select(backend => backend.Namespace),
            .. item.Source.Root.Objects("subjects").Select(subject => subject.Text("namespace")),
        ];

    private static IEnumerable<(string Kind, string Name)> Needs(ImportItem item) =>
        item.Classes.Append((item.Source.Root.Text("roleRef", "kind"), item.Source.Root.Text("roleRef", "name")));
}
