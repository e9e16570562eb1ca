using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Import.Reading;

namespace Trireme.Import.Restoring.Holding;

/// <summary>An Argo CD Application, or a Kustomization or HelmRelease of Flux, which applies what is in Git.</summary>
internal sealed class GitOpsTool(ImportItem item)
{
    private const string ArgoPause = "argocd.argoproj.io/skip-reconcile";
    private const string ArgoGroup = "argoproj.io";

    private static readonly ResourceInfo[] s_kinds =
    [
        new(ArgoGroup, "", "Application", "applications", true),
        new("kustomize.toolkit.fluxcd.io", "", "Kustomization", "kustomizations", true),
        new("helm.toolkit.fluxcd.io", "", "HelmRelease", "helmreleases", true),
    ];

    public bool IsPaused => IsArgo ? item.Annotation(ArgoPause) == "true" : Spec?.GetBoolean("suspend") == true;

    /// <summary>Whether it applies changes without being asked.</summary>
    public bool IsActive => !IsPaused && (!IsArgo || IsAutomated);

    public string PauseCommand =>
        IsArgo ? $"kubectl annotate {Address} --overwrite {ArgoPause}=true" : Suspension("true");

    public string ResumeCommand => IsArgo ? $"kubectl annotate {Address} {ArgoPause}-" : Suspension("false");

    private ImportItem Item => item;

    private ApiObject? Spec => item.Source.Spec;

    private bool IsArgo => item.Resource.Group == ArgoGroup;

    private bool IsAutomated =>
        Spec?.Find("syncPolicy", "automated") is ApiObject automated && automated.GetBoolean("enabled") != false;

    private bool TargetsThisCluster =>
        IsArgo
            ? Spec.Text("destination", "name") == "in-cluster"
                || Spec.Text("destination", "server").StartsWith("https://kubernetes.default", StringComparison.Ordinal)
            : Spec?["kubeConfig"] is null;

    private string Address => $"{item.Resource.Plural}.{item.Resource.Group} {item.Name} -n {item.Namespace}";

    /// <summary>The objects that it has applied. Flux writes each as NAMESPACE_NAME_GROUP_KIND.</summary>
    private IEnumerable<(string Namespace, string Name, string Kind)> Inventory =>
        item
            .Source.Status.Objects("inventory", "entries")
            .Select(entry => entry.Text("id").Split('_'))
            .Where(parts => parts.Length >= 4)
            .Select(parts => (parts[0], parts[1], parts[^1]))
            .Concat(
                item.Source.Status.Objects("resources")
                    .Select(entry => (entry.Text("namespace"), entry.Text("name"), entry.Text("kind")))
            );

    /// <summary>Null for an object of another kind.</summary>
    public static GitOpsTool? From(ResourceInfo resource, ApiDocument document) =>
        s_kinds.Any(kind => (kind.Group, kind.Kind) == (resource.Group, resource.Kind))
            ? new(new(resource, document))
            : null;

    /// <summary>Whether Argo CD or Flux has applied the object, perhaps from another cluster.</summary>
    public static bool HasApplied(ApiDocument document) =>
        document.Metadata.GetAnnotation("argocd.argoproj.io/tracking-id") is not null
        || document
            .Metadata.Node.Objects("managedFields")
            .Any(entry => entry.Text("manager") is "argocd-controller" or "kustomize-controller" or "helm-controller");

    /// <summary>Those that apply to a namespace, after those that would resume them.</summary>
    public static async Task<List<GitOpsTool>> FindAsync(
        ObjectClient client,
        string space,
        CancellationToken cancellationToken
    )
    {
        var (versions, all) = (await client.Reader.VersionsAsync(cancellationToken), new List<GitOpsTool>());
        foreach (var kind in s_kinds)
        {
            foreach (var version in versions.Where(version => version.Group == kind.Group))
            {
                // Argo's other projects share its group.
                var served = await client.Reader.ResourcesAsync(version, cancellationToken);
                if (served.Find(resource => resource.Kind == kind.Kind) is { } resource)
                {
                    var objects = await client.ListAsync(resource, null, cancellationToken);
                    all.AddRange(objects.Select(one => new GitOpsTool(one)).Where(tool => tool.TargetsThisCluster));
                    break;
                }
            }
        }

        var found = all.FindAll(tool => tool.AppliesTo(space));
        for (var next = 0; next < found.Count; next++)
        {
            var child = found[next].Item;
            var id = (child.Namespace, child.Name, child.Resource.Kind);
            found.AddRange([.. all.Except(found).Where(parent => parent.Inventory.Contains(id))]);
        }

        found.Reverse();
        return found;
    }

    public override string ToString() => $"{item.Resource.Kind} {item.Namespace}/{item.Name}";

    private string Suspension(string value) =>
        $$$"""kubectl patch {{{Address}}} --type merge -p '{"spec":{"suspend":{{{value}}} }}'""";

    private bool AppliesTo(string space)
    {
        var target = IsArgo ? Spec.Text("destination", "namespace") : Spec.Text("targetNamespace");
        var installsBesideItself = item.Resource.Kind == "HelmRelease" && target.Length == 0;
        return (installsBesideItself ? item.Namespace : target) == space
            || Inventory.Any(entry => entry.Namespace == space);
    }
}
