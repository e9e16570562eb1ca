using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Pods;
using Trireme.Api.Routes;
using Trireme.Api.Volumes;
using Trireme.Import.Reading;

namespace Trireme.Import.Planning;

/// <summary>Finds what the target will accept but not run as the source did.</summary>
/// <param name="items">Everything that was read from the source.</param>
/// <param name="target">The target's nodes and classes.</param>
internal sealed class Compatibility(List<ImportItem> items, List<ApiDocument> target)
{
    private static readonly string[] s_mountedVolumes =
    [
        "configMap",
        "secret",
        "projected",
        "downwardAPI",
        "emptyDir",
        "persistentVolumeClaim",
        "ephemeral",
        "csi",
        "image",
    ];

    private readonly List<Node> _nodes =
    [
        .. target.Where(found => found.Kind == "Node").Select(node => ModelJson.Read<Node>(node.ToUtf8())),
    ];

    private readonly HashSet<(string Kind, string Name)> _classes =
    [
        .. target.Select(found => (found.Kind, found.Metadata.Name ?? "")),
        .. items.Where(item => !item.IsSkipped).Select(item => (item.Kind, item.Name)),
    ];

    private readonly bool _losesTraefik = items.Exists(item =>
        item.MappedTo is not null && item.Source.Spec.Text("controller") == "traefik.io/ingress-controller"
    );

    // The target's own warnings cannot know the classes and Services that the import has yet to create.
    private RouteClassifier Routes =>
        field ??= RouteClassifier.Over([
            .. target
                .Concat(
                    items
                        .Where(item => item.IsWritten && item.Kind is "IngressClass" or "Service")
                        .Select(PortableForm.Desired)
                )
                .Select(AsRouteObject)
                .OfType<IKubernetesObject>()
                .DistinctBy(found => (found.Kind, found.Metadata.Namespace, found.Metadata.Name)),
        ]);

    public IEnumerable<string> Check(ImportItem item)
    {
        IEnumerable<string?> warnings =
        [
            OfKind(item),
            .. item.Classes.Where(named => !_classes.Contains(named)).Select(MissingClass),
            .. item.PodSpec.Objects("volumes").SelectMany(volume => volume).Select(pair => OfVolume(pair.Key)),
            .. OfPlacement(item),
            .. OfTraffic(item),
        ];
        return warnings.OfType<string>();
    }

    private static IKubernetesObject? AsRouteObject(ApiDocument document) =>
        document.Kind switch
        {
            "IngressClass" => ModelJson.Read<IngressClass>(document.ToUtf8()),
            "Service" => ModelJson.Read<Service>(document.ToUtf8()),
            _ => null,
        };

    private IEnumerable<string> OfTraffic(ImportItem item) =>
        item.Kind switch
        {
            "Ingress" when ModelJson.Read<Ingress>(item.Source.ToUtf8()) is var ingress && Routes.IsServed(ingress) =>
                Routes.Problems(ingress).Select(problem => problem.Message),
            "Service" => BalancerAnnotations.Problems(ModelJson.Read<Service>(item.Source.ToUtf8()), areOn: true),
            _ => [],
        };

    private static string MissingClass((string Kind, string Name) named) =>
        $"The target has no {named.Kind} {named.Name}. "
        + named.Kind switch
        {
            "StorageClass" => $"Map it with --storage-class {named.Name}=CLASS",
            "IngressClass" => $"Map it with --ingress-class {named.Name}=CLASS",
            _ => "Pods are rejected until you create it",
        };

    private string? OfKind(ImportItem item)
    {
        var (root, spec) = (item.Source.Root, item.Source.Spec);
        return item.Kind switch
        {
            "CronJob" or "Job" when spec?.GetBoolean("suspend") != true =>
                "Suspended, so that it does not run in both clusters. Set spec.suspend to false when you switch over",
            "PersistentVolumeClaim" when NeedsManualVolume(item) =>
                "PersistentVolumes are not copied. The claim stays Pending until you create its volume",
            "PersistentVolumeClaim" when IsUnsuitedToLocal(item) =>
                "Local volumes are neither shared between nodes nor raw block devices. Map its class to replicated storage",
            "PersistentVolumeClaim" => "The claim gets a new, EMPTY volume",
            "StorageClass" when root.Text("provisioner") == "kubernetes.io/no-provisioner" && item.MappedTo is null =>
                "Its claims stay Pending until you create their PersistentVolumes, or map it with --storage-class",
            "StorageClass" when item.MappedTo is null =>
                $"Its claims stay Pending unless {root.Text("provisioner")} runs in the target. You can map it with --storage-class",
            "IngressClass" when item.MappedAnnotations.ContainsValue(IngressClassSettings.AutomaticAddress) =>
                "It gets an address of its own, which needs a load balancer pool",
            "IngressClass" when item.MappedTo is null =>
                $"Its Ingresses are served only if {spec.Text("controller")} runs in the target. You can map it with --ingress-class",
            $"GatewayClass.{GatewayDocument.Group}"
                when spec.Text("controllerName") != RouteClassifier.GatewayController =>
                $"Its Gateways are served only if {spec.Text("controllerName")} runs in the target",
            "RuntimeClass" => $"The target's nodes need the runtime handler {root.Text("handler")}",
            "Secret" when root.Text("type") == WellKnownSecretTypes.ServiceAccountToken =>
                "The target issues a new token. Give it to the clients that use the old one",
            "Service"
                when spec.Text("loadBalancerIP").Length > 0
                    || spec.Strings("externalIPs").Any()
                    || BalancerAnnotations.AddressesOf(ModelJson.Read<Service>(item.Source.ToUtf8())).Length > 0 =>
                "It asks for a fixed external address, which the source may still be using",
            "Service" when spec.Text("type") == "LoadBalancer" =>
                "Its external address comes from the target's load balancer pool",
            _ when WebhookRules.MutatesPods(item) =>
                "It is registered after the workloads. Restart the pods that it should modify",
            _ when _losesTraefik && item.Resource.Group is "traefik.io" or "traefik.containo.us" =>
                "It has no effect unless Traefik runs in the target",
            _ when item.Kind == "Application.argoproj.io"
                    || item.Resource.Group is "kustomize.toolkit.fluxcd.io" or "helm.toolkit.fluxcd.io" =>
                "Its GitOps controller will sync from both clusters, and may rerun Jobs and resume CronJobs",
            _ when item.IsHelmRecord
                    && item.Source.Metadata.Labels.Text("status").StartsWith("pending-", StringComparison.Ordinal) =>
                "A Helm operation is unfinished in the source, which blocks 'helm upgrade'. Finish it and import again",
            _ => null,
        };
    }

    private static bool NeedsManualVolume(ImportItem claim) =>
        PortableForm.Desired(claim).Spec is { } spec
        && (spec["volumeName"] is not null || spec["selector"] is not null || spec.GetString("storageClassName") is "");

    private bool IsUnsuitedToLocal(ImportItem claim)
    {
        var spec = claim.Source.Spec;
        return (
                spec.Text("volumeMode") == "Block"
                || spec.Strings("accessModes").Any(mode => mode is "ReadWriteMany" or "ReadOnlyMany")
            )
            && items.Exists(item =>
                item.Name == spec.Text("storageClassName")
                && item.MappedTo?.Root.Text("provisioner") == LocalVolumes.Provisioner
            );
    }

    private static string? OfVolume(string type) =>
        type switch
        {
            "name" => null,
            "hostPath" => "The files of its hostPath volumes are not copied",
            "nfs" =>
                "Both clusters will mount its NFS export. Stop it in the source first if it allows only one writer",
            _ => s_mountedVolumes.Contains(type)
                ? null
                : $"Trireme does not mount {type} volumes, so its pods will not start",
        };

    private IEnumerable<string> OfPlacement(ImportItem item)
    {
        if (item.PodSpec is not { } spec || _nodes.Count == 0)
        {
            yield break;
        }

        var selection = new NodeSelection(ModelJson.Read<PodSpec>(spec.ToUtf8()));
        var pinned = item.Kind == "Pod" ? null : spec.GetString("nodeName");
        if (
            !_nodes.Exists(node =>
                selection.Matches(node.Metadata.Name!, node.Metadata.Labels)
                && (pinned is null || pinned == node.Metadata.Name)
            )
        )
        {
            yield return "No node of the target matches its nodeName, node selector or affinity";
        }

        var limits = spec.Objects("containers")
            .SelectMany(container => container.Find("resources", "limits")?.AsObject() ?? []);
        foreach (var name in limits.Select(limit => limit.Key).Except(["cpu", "memory", "ephemeral-storage"]))
        {
            if (!_nodes.Exists(node => node.Status?.Allocatable?.ContainsKey(name) == true))
            {
                yield return $"No node of the target offers {name} yet";
            }
        }
    }
}
