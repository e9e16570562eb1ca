using Trireme.Api.Documents;
using Trireme.Import.Reading;
using Trireme.Import.Restoring.Holding;
using Trireme.Import.Selecting;

namespace Trireme.Import.Restoring.Copies;

/// <summary>Changes or leaves out each object through which a copy could reach its original or outside resources.</summary>
internal sealed class CopyIsolation(CopyAccess allowed)
{
    // A GitOps tool would take the copy for part of the original.
    private static readonly string[] s_tracking =
    [
        "argocd.argoproj.io/",
        "kustomize.toolkit.fluxcd.io/",
        "helm.toolkit.fluxcd.io/",
    ];

    private static readonly string[] s_replication =
    [
        "replicator.v1.mittwald.de/",
        "reflector.v1.k8s.emberstack.com/",
        "kubed.appscode.com/",
    ];

    private static readonly string[] s_publication =
    [
        "external-dns.alpha.kubernetes.io/",
        "external-dns.kubernetes.io/",
    ];

    // Any other annotation of a Service may publish it: in DNS, a tunnel, a mesh or a cloud's load balancer.
    private static readonly string[] s_harmless =
    [
        "meta.helm.sh/",
        "helm.sh/",
        "service.kubernetes.io/",
        "trireme.dev/",
    ];

    public void Apply(ImportItem item)
    {
        var metadata = item.Source.Metadata;
        metadata.Labels?.RemoveAll(key => HasPrefix(key, s_tracking));
        metadata.Annotations?.RemoveAll(key => HasPrefix(key, s_tracking));
        if (!Allows(CopyAccess.CustomResources))
        {
            metadata.Annotations?.RemoveAll(key => HasPrefix(key, s_replication));
        }

        if (!Allows(CopyAccess.Traffic))
        {
            metadata.Annotations?.RemoveAll(key => HasPrefix(key, s_publication));
            var template = item.Source.Find("spec", "template", "metadata", "annotations")?.AsObject();
            template?.RemoveAll(key => HasPrefix(key, s_publication));
        }

        if (FindObstacle(item) is var (reason, access) && !item.IsSkipped)
        {
            item.Skip($"{reason} (--copy-allow {access} copies it)");
        }
        else if (item.Kind is "CronJob" or "Job" && !DerivedObjects.IsFinished(item) && !Allows(CopyAccess.Jobs))
        {
            item.Source.Spec!["suspend"] = true;
            item.Warnings.Add("It is suspended, because the original does its work. --copy-allow jobs lets it run");
        }
        else if (item.Kind == "Service" && item.Source.Spec is { } spec)
        {
            SeparateService(item, spec);
        }
        else if (item.Kind is "Endpoints" or "EndpointSlice")
        {
            SeparateEndpoints(item);
        }
        else if (item.Kind == "NetworkPolicy" && !Allows(CopyAccess.Network))
        {
            CloseEgress(item);
        }
    }

    private static bool HasPrefix(string key, string[] prefixes) =>
        prefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal));

    // Policies add up, so a rule of the original would open the copy's.
    private static void CloseEgress(ImportItem policy)
    {
        if (policy.Name == CopyNetwork.PolicyName)
        {
            policy.Skip("the copy gets its own");
        }
        else if (policy.Source.Spec?.Remove("egress") == true)
        {
            policy.Warnings.Add("Its egress rules are left out. --copy-allow network keeps them");
        }
    }

    private static bool UsesHost(ImportItem item)
    {
        var sharesNamespace = item.PodSpec?.Any(field =>
            field.Key is "hostNetwork" or "hostPID" or "hostIPC" && field.Value.AsBoolean() == true
        );
        return sharesNamespace == true
            || item.PodSpec.Objects("volumes").Any(volume => volume["hostPath"] is not null)
            || PodReferences.Containers(item).Any(UsesHost);
    }

    private static bool UsesHost(ApiObject container) =>
        container.Find("securityContext", "privileged")?.AsBoolean() == true
        || container.Objects("ports").Any(port => port.GetInt32("hostPort") > 0)
        || container
            .Strings("securityContext", "capabilities", "add")
            .Select(name => name.ToUpperInvariant().Replace("CAP_", "", StringComparison.Ordinal))
            .Any(name => name is "ALL" or "SYS_ADMIN" or "SYS_MODULE" or "SYS_RAWIO" or "DAC_READ_SEARCH");

    // The node mounts these, so no network policy stands in their way.
    private static string? FindOutsideVolume(ImportItem item) =>
        item
            .PodSpec.Objects("volumes")
            .Select(PodReferences.SourceOf)
            .FirstOrDefault(source =>
                !PodReferences.IsFromApiOrImage(source) && source is not ("emptyDir" or "ephemeral" or "hostPath")
            );

    private bool Allows(CopyAccess access) => allowed.HasFlag(access);

    private (string Reason, string Access)? FindObstacle(ImportItem item)
    {
        if (item.Kind == "Ingress" || item.Resource.Group == "gateway.networking.k8s.io")
        {
            return Allows(CopyAccess.Traffic) ? null : ("it would compete with the original for requests", "traffic");
        }

        var isAlias = item.Kind == "Service" && item.Source.Spec.Text("type") == "ExternalName";
        var hasSecondNetwork = new[] { item.Source.Root, item.Source.Find("spec", "template") }.Any(pod =>
            pod.Text("metadata", "annotations", "k8s.v1.cni.cncf.io/networks").Length > 0
        );
        return item switch
        {
            _ when !ImportItem.IsBuiltIn(item.Resource.Group) && !Allows(CopyAccess.CustomResources) => (
                "its operator could act on what belongs to the original",
                "custom-resources"
            ),
            _ when (isAlias || hasSecondNetwork) && !Allows(CopyAccess.Network) => (
                "it leads out of the namespace",
                "network"
            ),
            _ when UsesHost(item) && !Allows(CopyAccess.Host) => ("its pods have access to their node", "host"),
            _ when FindOutsideVolume(item) is { } source && !Allows(CopyAccess.Volumes) => (
                $"its {source} volume would be the original's",
                "volumes"
            ),
            _ => null,
        };
    }

    private void SeparateService(ImportItem item, ApiObject spec)
    {
        var isHeadless = spec.Text("clusterIP") == "None";
        spec.RemoveAll(field =>
            field is "healthCheckNodePort" or "loadBalancerIP" or "externalIPs"
            || (!isHeadless && field is "clusterIP" or "clusterIPs")
        );
        spec.Objects("ports").ToList().ForEach(port => port.Remove("nodePort"));
        item.Source.Root.Remove("status");
        if (Allows(CopyAccess.Traffic))
        {
            return;
        }

        item.Source.Metadata.Annotations?.RemoveAll(key => !HasPrefix(key, s_harmless));
        if (spec.Text("type") is "LoadBalancer" or "NodePort")
        {
            spec["type"] = "ClusterIP";
            spec.RemoveAll(field =>
                field
                    is "externalTrafficPolicy"
                        or "allocateLoadBalancerNodePorts"
                        or "loadBalancerClass"
                        or "loadBalancerSourceRanges"
            );
            item.Warnings.Add("It gets only a cluster IP. --copy-allow traffic keeps its type and annotations");
        }
    }

    // Programs such as Patroni keep their state on these objects, and their leader's address in them.
    private void SeparateEndpoints(ImportItem item)
    {
        var root = item.Source.Root;
        var namesPods = root.Objects("subsets")
            .SelectMany(subset => subset.Objects("addresses").Concat(subset.Objects("notReadyAddresses")))
            .Concat(root.Objects("endpoints"))
            .Any(address => address["targetRef"] is not null);
        if (Allows(CopyAccess.Network) && !namesPods)
        {
            return;
        }

        root.Remove("subsets");
        root["endpoints"] = item.Kind == "EndpointSlice" ? new ApiArray() : null;
        item.Warnings.Add("Its addresses are left out, because they are the original's");
    }
}
