using System.Net;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Schema;

namespace Trireme.Import.Reading;

/// <summary>An object of the source, and what the import has decided about it.</summary>
internal sealed class ImportItem(ResourceInfo resource, ApiDocument source)
{
    public ResourceInfo Resource => resource;

    public ApiDocument Source => source;

    /// <summary>The kind, followed by its group unless it is built in, so that Knative's Service is not a "Service".</summary>
    public string Kind { get; } = KindOf(resource);

    public string Name => source.Metadata.Name ?? "";

    public string Namespace => source.Metadata.Namespace ?? "";

    public string Path => resource.Path(Namespace, Name);

    public ImportAction Action { get; private set; }

    public string? Reason { get; private set; }

    /// <summary>How the target answered, if it rejected the object.</summary>
    public HttpStatusCode? Error { get; set; }

    public List<string> Warnings { get; } = [];

    /// <summary>The owners that are imported too.</summary>
    public List<ImportItem> Owners { get; } = [];

    /// <summary>The target's class whose settings this class gets.</summary>
    public ApiDocument? MappedTo { get; set; }

    /// <summary>The annotations that a mapped class gets.</summary>
    public Dictionary<string, string> MappedAnnotations { get; } = [];

    /// <summary>The UID in the target; null while the object is not there.</summary>
    public string? TargetUid { get; set; }

    /// <summary>In a restore: the object of its name when the plan was made, if that differed.</summary>
    public ApiDocument? Former { get; set; }

    /// <summary>In a restore: the object as the target has stored it.</summary>
    public ApiDocument? Stored { get; set; }

    public bool IsSkipped => Action == ImportAction.Skip;

    public bool IsWritten => Action is ImportAction.Create or ImportAction.Update;

    public bool IsWebhook => Kind is "MutatingWebhookConfiguration" or "ValidatingWebhookConfiguration";

    public bool IsClaim => Kind == "PersistentVolumeClaim";

    public bool IsHelmRecord => Kind is "Secret" or "ConfigMap" && source.Metadata.GetLabel("owner") == "helm";

    /// <summary>The Helm release that this object records or belongs to.</summary>
    public (string Namespace, string Name)? Release
    {
        get
        {
            var name = IsHelmRecord ? source.Metadata.GetLabel("name") : Annotation("meta.helm.sh/release-name");

            // Helm reads records only where they are stored. Anyone can write an annotation that names another place.
            var home = IsHelmRecord ? Namespace : Annotation("meta.helm.sh/release-namespace") ?? Namespace;
            return name is null ? null : (home, name);
        }
    }

    public ApiObject? PodSpec =>
        Kind switch
        {
            "Pod" => source.Spec,
            "CronJob" => source.Find("spec", "jobTemplate", "spec", "template", "spec")?.AsObject(),
            "Deployment" or "StatefulSet" or "DaemonSet" or "ReplicaSet" or "ReplicationController" or "Job" => source
                .Find("spec", "template", "spec")
                ?.AsObject(),
            _ => null,
        };

    /// <summary>The Services that the API server calls because of this object.</summary>
    public IEnumerable<(string Namespace, string Name)> Backends
    {
        get
        {
            var services = Kind switch
            {
                "APIService" => [source.Find("spec", "service")],
                _ when IsWebhook => source
                    .Root.Objects("webhooks")
                    .Select(hook => hook.Find("clientConfig", "service")),
                _ => [],
            };
            return services
                .OfType<ApiObject>()
                .Select(service => (service.Text("namespace"), service.Text("name")))
                .Distinct();
        }
    }

    /// <summary>The cluster-scoped classes that this object names.</summary>
    public IEnumerable<(string Kind, string Name)> Classes
    {
        get
        {
            var claims = PodSpec
                .Objects("volumes")
                .Select(volume => volume.Find("ephemeral", "volumeClaimTemplate"))
                .Concat(Kind == "PersistentVolumeClaim" ? [source.Root] : source.Spec.Objects("volumeClaimTemplates"));
            var ingressClass = Annotation(WellKnownAnnotations.IngressClass) ?? source.Spec.Text("ingressClassName");
            (string Kind, string Name)[] named =
            [
                .. claims.Select(claim => ("StorageClass", claim.Text("spec", "storageClassName"))),
                ("StorageClass", Annotation(WellKnownAnnotations.StorageClass) ?? ""),
                ("IngressClass", Kind == "Ingress" ? ingressClass : ""),
                ("PriorityClass", PodSpec.Text("priorityClassName")),
                ("RuntimeClass", PodSpec.Text("runtimeClassName")),
            ];
            return named.Where(reference => reference.Name.Length > 0).Distinct();
        }
    }

    public static bool IsBuiltIn(string group) => BuiltInResources.All.Any(builtIn => builtIn.Group == group);

    public static string KindOf(ResourceInfo resource) =>
        IsBuiltIn(resource.Group) ? resource.Kind : $"{resource.Kind}.{resource.Group}";

    public string? Annotation(string key) => source.Metadata.GetAnnotation(key);

    public void Decide(ImportAction action, string? reason = null) => (Action, Reason, Error) = (action, reason, null);

    /// <summary>Leaves the object out. A warning is for omissions that the user must act on.</summary>
    public void Skip(string reason, string? warning = null)
    {
        Decide(ImportAction.Skip, reason);
        if (warning is not null)
        {
            Warnings.Add(warning);
        }
    }
}
