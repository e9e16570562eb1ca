using System.IO.Enumeration;
using Trireme.Api;
using Trireme.Import.Reading;

namespace Trireme.Import.Selecting;

/// <summary>Recognizes what belongs to the source's control plane, distribution or machines.</summary>
internal static class SystemObjects
{
    private const string Reason = "part of the source's system";

    // Matched only in kube-system and at cluster scope.
    private static readonly string[] s_names =
    [
        "kubeadm:*",
        "kubeadm-*",
        "kubelet-config*",
        "kube-proxy",
        "kube-dns",
        "coredns",
        "system:coredns",
        "cluster-dns",
        "kube-apiserver-*",
        "extension-apiserver-authentication",
        "system-cluster-critical",
        "system-node-critical",
        "k3s-serving",
        "*.node-password.k3s",
        "system:k3s-*",
        "svclb",
        "svclb-*",
        "local-path-provisioner*",
        "metrics-server*",
        "system:metrics-server*",
        "system:aggregated-metrics-reader",
        "v1beta1.metrics.k8s.io",
        "flannel",
        "trireme",
        "trireme-*",
        "trireme:*",
        "*.trireme.dev",
    ];

    // The names of k3s's own manifests. Users' manifests in the same directory are add-ons too, and are copied.
    private static readonly string[] s_k3sAddons =
    [
        "ccm",
        "coredns",
        "local-storage",
        "rolebindings",
        "runtimes",
        "traefik",
        "aggregated-metrics-reader",
        "auth-delegator",
        "auth-reader",
        "metrics-apiservice",
        "metrics-server-*",
        "resource-reader",
    ];

    // A second copy of these would take over the pod network, the source's addresses, disks or its Rancher identity.
    private static readonly (string[] Namespaces, string[] Groups)[] s_infrastructure =
    [
        (["kube-flannel", "local-path-storage"], []),
        (["calico-system", "calico-apiserver", "tigera-operator"], ["*projectcalico.org", "operator.tigera.io"]),
        (["cilium", "cilium-*"], ["cilium.io"]),
        (["metallb", "metallb-system"], ["metallb.io"]),
        (["longhorn-system"], ["longhorn.io"]),
        (["rook-ceph"], ["ceph.rook.io"]),
        (["cattle-system", "cattle-fleet-*", "cattle-impersonation-system", "system-upgrade"], ["*.cattle.io"]),
    ];

    /// <summary>Skips system objects. Infrastructure is copied if its namespace is in <paramref name="named"/>.</summary>
    public static void Skip(List<ImportItem> items, IReadOnlyList<string> named)
    {
        var controllers = items
            .Where(IsDefaultRbac)
            .SelectMany(binding => binding.Source.Root.Objects("subjects"))
            .Where(subject => subject.Text("namespace") == "kube-system")
            .Select(subject => subject.Text("name"))
            .ToHashSet();
        var unwanted = s_infrastructure.Where(addon => !named.Any(name => Matches(addon.Namespaces, name))).ToList();
        var replacesNginx = items.Exists(ClassMapper.ReplacesNginx);
        foreach (var item in items.Where(item => !item.IsSkipped && item.MappedTo is null))
        {
            var space = item.Kind == "Namespace" ? item.Name : item.Namespace;
            var group = item.Kind == "CustomResourceDefinition" ? item.Source.Spec.Text("group") : item.Resource.Group;
            var isController =
                item.Kind == "ServiceAccount" && space == "kube-system" && controllers.Contains(item.Name);
            if (isController || IsBuiltIn(item) || IsBundledWithK3s(item))
            {
                item.Skip(Reason);
            }
            else if (unwanted.Exists(addon => Matches(addon.Namespaces, space) || Matches(addon.Groups, group)))
            {
                item.Skip(Reason, InfrastructureWarning(item));
            }
            else if (
                replacesNginx
                && item.Kind != "Namespace"
                && item.Source.Metadata.GetLabel("app.kubernetes.io/name") == "ingress-nginx"
            )
            {
                var hasSettings = item.Kind == "ConfigMap" && item.Source["data"] is not null;
                item.Skip(
                    "replaced by the target's ingress",
                    hasSettings
                        ? "The global settings of ingress-nginx, including access restrictions, do not apply in the target"
                        : null
                );
            }
            else if (space == "kube-system" && item.PodSpec is not null && !named.Contains(space))
            {
                item.Skip(Reason, "Workloads in kube-system are copied only with --namespace kube-system");
            }
        }

        // Helm must not list a release none of whose workloads came along.
        foreach (var release in items.Where(item => item.Release is not null).GroupBy(item => item.Release))
        {
            var workloads = release.Where(item => item.Kind is "Deployment" or "DaemonSet" or "StatefulSet").ToList();
            if (workloads.Count > 0 && workloads.TrueForAll(workload => workload.IsSkipped))
            {
                foreach (var item in release.Where(item => !item.IsSkipped && item.MappedTo is null))
                {
                    item.Skip("the workloads of its Helm release are not copied");
                }
            }
        }
    }

    public static bool IsBundledWithK3s(ImportItem item)
    {
        var isAddon = item.Annotation("objectset.rio.cattle.io/owner-gvk") switch
        {
            "k3s.cattle.io/v1, Kind=Addon" => Matches(
                s_k3sAddons,
                item.Annotation("objectset.rio.cattle.io/owner-name") ?? ""
            ),
            "helm.cattle.io/v1, Kind=HelmChart" => true,
            _ => false,
        };
        return isAddon || item.Release is ("kube-system", "traefik");
    }

    private static bool IsDefaultRbac(ImportItem item) =>
        item.Source.Metadata.GetLabel("kubernetes.io/bootstrapping") == "rbac-defaults";

    private static bool IsBuiltIn(ImportItem item) =>
        item.Kind switch
        {
            "Namespace" => item.Name is "kube-system" or "kube-public" or "kube-node-lease",
            "ConfigMap"
                when item.Name == "kube-root-ca.crt"
                    || (item.Namespace, item.Name) is ("kube-public", "cluster-info") => true,
            "Service" or "Endpoints" or "EndpointSlice" when (item.Namespace, item.Name) is ("default", "kubernetes") =>
                true,
            "Secret" when item.Source.Root.Text("type") == WellKnownSecretTypes.BootstrapToken => true,
            "APIService" when !item.Backends.Any() => true,
            "FlowSchema" or "PriorityLevelConfiguration" => item.Annotation("apf.kubernetes.io/autoupdate-spec")
                is not null,
            _ => IsDefaultRbac(item)
                || (item.Namespace is "" or "kube-system" or "kube-public" && Matches(s_names, item.Name)),
        };

    private static string? InfrastructureWarning(ImportItem item) =>
        item.Resource.Kind switch
        {
            "Namespace" =>
                "This add-on manages the source's network, disks or machines, so it is not copied. Install it again if you need it",
            "HelmChart" => "Trireme has no HelmChart controller. Manage the release with helm",
            var kind when kind.EndsWith("NetworkPolicy", StringComparison.Ordinal) && kind != item.Kind =>
                "This policy is not copied, so its pods are NOT protected by it. Rewrite it as a Kubernetes NetworkPolicy",
            _ => null,
        };

    private static bool Matches(string[] patterns, string name) =>
        patterns.Any(pattern => FileSystemName.MatchesSimpleExpression(pattern, name, ignoreCase: false));
}
