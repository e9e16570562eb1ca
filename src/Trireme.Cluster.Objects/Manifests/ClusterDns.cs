using System.Text;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Images;

namespace Trireme.Cluster.Manifests;

/// <summary>
/// Cluster DNS as a Deployment: three replicas, each on a machine of its own and spread over zones, so that the loss of any machine or zone
/// leaves two; they leave a machine that is gone after ten seconds.
/// </summary>
internal static class ClusterDns
{
    /// <summary>How many pods answer, each on a machine of its own.</summary>
    private const int Replicas = 3;

    private const string Rbac = "rbac.authorization.k8s.io";

    // The proxy publishes the host's current resolv.conf there.
    private const string ResolverVolume = """{"name":"host-resolver","hostPath":{"path":"/run/trireme-dns","type":"DirectoryOrCreate"}}""";
    private const string ResolverMount = """{"name":"host-resolver","mountPath":"/run/trireme-dns","readOnly":true}""";

    /// <summary>Everything that it consists of.</summary>
    public static IReadOnlyList<Manifest> Manifests(MachineConfig config) =>
    [
        Manifest.Parse("/api/v1/namespaces/kube-system/serviceaccounts", """
            {"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"coredns","namespace":"kube-system"}}
            """),
        Manifest.Parse($"/apis/{Rbac}/v1/clusterroles", $$$"""
            {"apiVersion":"{{{Rbac}}}/v1","kind":"ClusterRole","metadata":{"name":"system:coredns","labels":{"kubernetes.io/bootstrapping":"rbac-defaults"}},
             "rules":[
               {"apiGroups":[""],"resources":["services","namespaces","pods","endpoints"],"verbs":["list","watch"]},
               {"apiGroups":["discovery.k8s.io"],"resources":["endpointslices"],"verbs":["list","watch"]},
               {"apiGroups":[""],"resources":["events"],"verbs":["create","patch"]}]}
            """),
        Manifest.Parse($"/apis/{Rbac}/v1/clusterrolebindings", $$$"""
            {"apiVersion":"{{{Rbac}}}/v1","kind":"ClusterRoleBinding","metadata":{"name":"system:coredns","labels":{"kubernetes.io/bootstrapping":"rbac-defaults"}},
             "roleRef":{"apiGroup":"{{{Rbac}}}","kind":"ClusterRole","name":"system:coredns"},
             "subjects":[{"kind":"ServiceAccount","name":"coredns","namespace":"kube-system"}]}
            """),
        Manifest.Parse("/api/v1/namespaces/kube-system/services", $$$"""
            {"apiVersion":"v1","kind":"Service",
             "metadata":{"name":"kube-dns","namespace":"kube-system","labels":{"k8s-app":"kube-dns","kubernetes.io/cluster-service":"true","kubernetes.io/name":"CoreDNS"}},
             "spec":{"clusterIP":"{{{config.ClusterDns}}}","selector":{"k8s-app":"kube-dns"},
               "ports":[{"name":"dns","port":53,"protocol":"UDP","targetPort":53},{"name":"dns-tcp","port":53,"protocol":"TCP","targetPort":53},{"name":"metrics","port":9153,"protocol":"TCP","targetPort":8181}]}}
            """),
        Manifest.Parse("/apis/apps/v1/namespaces/kube-system/deployments", Deployment(config)),
    ];

    /// <summary>
    /// Keeps whoever drains several machines at once from ending the last replica. Only for clusters that have another machine for it to go to: the
    /// drain of a single one would never end.
    /// </summary>
    public static Manifest Budget() => Manifest.Parse("/apis/policy/v1/namespaces/kube-system/poddisruptionbudgets", """
        {"apiVersion":"policy/v1","kind":"PodDisruptionBudget","metadata":{"name":"coredns","namespace":"kube-system"},
         "spec":{"minAvailable":1,"unhealthyPodEvictionPolicy":"AlwaysAllow","selector":{"matchLabels":{"k8s-app":"kube-dns"}}}}
        """);

    /// <summary>Replaces its pods one after the other, by such that run the program which machines have an image of by now.</summary>
    /// <param name="client">An administrator's.</param>
    /// <param name="program">Names the program; pods that have this name already stay.</param>
    /// <param name="cancellationToken">Ends the attempt.</param>
    public static async Task RenewAsync(IApiClient client, string program, CancellationToken cancellationToken)
    {
        try
        {
            var pod = (await client.GetAsync<Deployment>("kube-system", "coredns", cancellationToken)).Spec?.Template?.Spec;
            if (pod?.Containers?.Exists(container => container.Image == TriremeImages.TriremeReference) != true)
            {
                return; // A replacement of the same name.
            }

            var followsHost = pod is { DnsPolicy: "Default", DnsConfig: null, Containers: [{ Name: "coredns", Image: TriremeImages.TriremeReference }, ..] };
            var spec = followsHost && await AllowsHostPathAsync(client, cancellationToken)
                ? $$"""{"volumes":[{{ResolverVolume}}],"containers":[{"name":"coredns","volumeMounts":[{{ResolverMount}}]}]}"""
                : "{}";
            var mark = Encoding.UTF8.GetBytes($$$"""{"spec":{"template":{"metadata":{"annotations":{"trireme.dev/program":"{{{program}}}"} },"spec":{{{spec}}} } } }""");
            await client.PatchAsync<Deployment>("kube-system", "coredns", Patch.StrategicMerge(mark), null, cancellationToken);
        }
        catch (ApiException e) when (e.IsNotFound)
        {
            // Somebody has a DNS of his own.
        }
    }

    /// <summary>The Deployment for a cluster that has lost it.</summary>
    public static async Task<byte[]> DeploymentAsync(IApiClient client, MachineConfig config, CancellationToken cancellationToken) =>
        Encoding.UTF8.GetBytes(Deployment(config, await AllowsHostPathAsync(client, cancellationToken)));

    // Pod Security would refuse every replica that has the resolver's volume.
    private static async Task<bool> AllowsHostPathAsync(IApiClient client, CancellationToken cancellationToken) =>
        (await client.GetAsync<Namespace>(null, "kube-system", cancellationToken)).Metadata.Labels?.GetValueOrDefault("pod-security.kubernetes.io/enforce") is null or "privileged";

    // One replica per machine is demanded: on the first server alone the other two are held back, and start where the next machines join,
    // instead of all three living and dying with the first. A replica that ends goes on answering until every proxy has heard of it.
    private static string Deployment(MachineConfig config, bool followsHost = true) => $$$"""
        {"apiVersion":"apps/v1","kind":"Deployment",
         "metadata":{"name":"coredns","namespace":"kube-system","labels":{"k8s-app":"kube-dns","kubernetes.io/name":"CoreDNS"}},
         "spec":{
           "replicas":{{{Replicas}}},
           "strategy":{"type":"RollingUpdate","rollingUpdate":{"maxUnavailable":1,"maxSurge":0}},
           "selector":{"matchLabels":{"k8s-app":"kube-dns"}},
           "template":{
             "metadata":{"labels":{"k8s-app":"kube-dns"}},
             "spec":{
               "serviceAccountName":"coredns",
               "priorityClassName":"system-cluster-critical",
               "dnsPolicy":"Default",
               "terminationGracePeriodSeconds":5,
               "tolerations":[
                 {"key":"node-role.kubernetes.io/control-plane","operator":"Exists","effect":"NoSchedule"},
                 {"key":"node.kubernetes.io/not-ready","operator":"Exists","effect":"NoExecute","tolerationSeconds":10},
                 {"key":"node.kubernetes.io/unreachable","operator":"Exists","effect":"NoExecute","tolerationSeconds":10}],
               "affinity":{"podAntiAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":[
                 {"topologyKey":"kubernetes.io/hostname","labelSelector":{"matchLabels":{"k8s-app":"kube-dns"}} }]}},
               "topologySpreadConstraints":[
                 {"maxSkew":1,"topologyKey":"topology.kubernetes.io/zone","whenUnsatisfiable":"ScheduleAnyway","labelSelector":{"matchLabels":{"k8s-app":"kube-dns"}} }],
               "volumes":[{"name":"cache","emptyDir":{}} {{{(followsHost ? "," + ResolverVolume : "")}}}],
               "containers":[{
                 "name":"coredns",
                 "image":"{{{TriremeImages.TriremeReference}}}",
                 "imagePullPolicy":"IfNotPresent",
                 "args":["dns","--cluster-domain","{{{config.ClusterDomain}}}","--cluster-cidr","{{{config.PodCidr}}}",
                   "--service-cluster-ip-range","{{{config.ServiceCidr}}}","--cache-dir","/var/cache/dns"],
                 "volumeMounts":[{"name":"cache","mountPath":"/var/cache/dns"} {{{(followsHost ? "," + ResolverMount : "")}}}],
                 "ports":[{"name":"dns","containerPort":53,"protocol":"UDP"},{"name":"dns-tcp","containerPort":53,"protocol":"TCP"},{"name":"metrics","containerPort":8181,"protocol":"TCP"}],
                 "resources":{"requests":{"cpu":"50m","memory":"64Mi"},"limits":{"memory":"256Mi"}},
                 "lifecycle":{"preStop":{"sleep":{"seconds":3}} },
                 "startupProbe":{"httpGet":{"path":"/healthz","port":8181},"periodSeconds":1,"failureThreshold":180},
                 "readinessProbe":{"httpGet":{"path":"/readyz","port":8181},"periodSeconds":3,"timeoutSeconds":2,"failureThreshold":2},
                 "livenessProbe":{"httpGet":{"path":"/healthz","port":8181},"periodSeconds":20,"timeoutSeconds":5,"failureThreshold":3}
               }]
             }
           }
         }}
        """;
}
