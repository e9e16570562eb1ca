namespace Trireme.Packaging;

/// <summary>A name under <c>trireme.dev/</c> that users write or read. The texts are Markdown, for the manual.</summary>
/// <param name="Name">The whole name. One that ends in a dash is a prefix.</param>
/// <param name="Place">Where it stands.</param>
/// <param name="Meaning">Its values and their effect.</param>
/// <param name="Page">The page that explains it, relative to <c>docs</c>.</param>
internal sealed record PublicName(string Name, string Place, string Meaning, string Page);

/// <summary>Every name under <c>trireme.dev/</c> in the source, which a test checks.</summary>
internal static class NameTable
{
    private const string Ingress = "guides/ingress.md";
    private const string Backups = "guides/volume-backups.md";

    /// <summary>Annotations that users set.</summary>
    public static IReadOnlyList<PublicName> Settings { get; } =
    [
        new(
            "trireme.dev/failover",
            "Pod template, namespace",
            "`fence` moves a single writer off a failed node. `none` exempts a pod",
            "guides/fencing.md"
        ),
        new(
            "trireme.dev/start-without-api",
            "Pod template",
            "`false`: a restarted node does not start the pod until the API confirms it",
            "guides/fencing.md"
        ),
        new(
            "trireme.dev/rebalance",
            "Pod template, Deployment, namespace",
            "`false` forbids rebalancing. `true` allows it despite local files or no Service",
            "concepts/rebalancing.md"
        ),
        new(
            "trireme.dev/connection-draining",
            "Pod template, namespace",
            "`false` sends SIGTERM without waiting for traffic to leave",
            "guides/releases.md"
        ),
        new(
            "trireme.dev/auto-rollback",
            "Deployment, namespace",
            "`true` rolls a bad release back",
            "guides/releases.md"
        ),
        new(
            "trireme.dev/notify",
            "Namespace",
            "`false` sends no notifications about its objects. A label works too",
            "guides/notifications.md"
        ),
        new("trireme.dev/deletion-protection", "Namespace, claim", "`true` refuses its deletion", "guides/undelete.md"),
        new(
            "trireme.dev/backup-interval",
            "Claim",
            "The time between its backups, such as `30m`. `0` turns them off",
            Backups
        ),
        new("trireme.dev/backup-freeze", "Claim", "How long a backup may freeze its pods. `0` means never", Backups),
        new(
            "trireme.dev/delete-orphan",
            "PersistentVolume",
            "`true` permits deleting data whose release this cluster did not see",
            "guides/storage.md"
        ),
        new(
            "trireme.dev/enforce-size",
            "PersistentVolume",
            "`true` limits an older local volume to its size, and `false` lifts the limit",
            "guides/storage.md"
        ),
        new(
            "trireme.dev/acme",
            "Ingress, Gateway",
            "`false` orders no certificate. `http-01` does not use the DNS provider",
            "guides/https.md"
        ),
        new("trireme.dev/share-hosts-with", "Ingress", "Other namespaces that may use its hosts, or `*`", Ingress),
        new(
            "trireme.dev/serve-unprotected",
            "Ingress, route, Gateway",
            "`true` serves it to everyone, despite its access restrictions",
            Ingress
        ),
        new("trireme.dev/address", "IngressClass", "`shared`, `auto` or an IP address", Ingress),
        new("trireme.dev/ssl-redirect", "IngressClass", "`true` redirects hosts with a `tls` entry to HTTPS", Ingress),
        new(
            "trireme.dev/default-certificate",
            "IngressClass",
            "`NAMESPACE/SECRET`, for hosts without a usable certificate",
            Ingress
        ),
        new(
            "trireme.dev/external-names",
            "IngressClass",
            "`true` follows ExternalName backends to other Services",
            Ingress
        ),
        new(
            "trireme.dev/trusted-proxies",
            "IngressClass, Gateway",
            "Addresses and CIDRs whose `X-Forwarded-For` is believed",
            Ingress
        ),
        new(
            "trireme.dev/proxy-protocol-from",
            "IngressClass, Gateway",
            "Addresses and CIDRs that must send a PROXY protocol header",
            Ingress
        ),
        new(
            "trireme.dev/reconcile",
            "An object that Trireme manages",
            "`false` keeps your edits",
            "concepts/reconciliation.md"
        ),
        new(
            "trireme.dev/unmanaged",
            "The namespace `kube-system`",
            "Objects that are neither repaired nor recreated",
            "concepts/reconciliation.md"
        ),
        new(
            "trireme.dev/cluster-",
            "The namespace `kube-system`",
            "A switch of `trireme failover`. Any value but `true` is off",
            "concepts/failover.md"
        ),
        new("trireme.dev/powered-off", "Simulated node", "`true` silences it", "guides/scale.md"),
        new(
            "check.trireme.dev/ignore",
            "Any object, namespace",
            "Rules that `trireme check` skips, or `*`",
            "guides/check.md"
        ),
        new(
            "check.trireme.dev/max-outage",
            "Workload",
            "The longest outage that `trireme check` accepts, such as `2m`",
            "reference/rules.md"
        ),
    ];

    /// <summary>Values by which an object selects one of Trireme's parts.</summary>
    public static IReadOnlyList<PublicName> Selectors { get; } =
    [
        new("trireme.dev/ingress-controller", "An IngressClass's `controller`", "The built-in ingress", Ingress),
        new("trireme.dev/gateway", "A GatewayClass's `controllerName`", "The built-in ingress", Ingress),
        new(
            "trireme.dev/load-balancer",
            "A Service's `loadBalancerClass`",
            "The built-in load balancer",
            "guides/load-balancer.md"
        ),
        new("trireme.dev/local", "A StorageClass's `provisioner`", "Local volumes", "guides/storage.md"),
        new(
            "trireme.dev/v1alpha1",
            "A file's `apiVersion`",
            "`config.yaml`, and the older format of `cluster.yaml`",
            "reference/cluster-file.md"
        ),
        new(
            "trireme.dev/v1alpha2",
            "A file's `apiVersion`",
            "The current format of `cluster.yaml`",
            "reference/cluster-file.md"
        ),
    ];

    /// <summary>What Trireme writes for people and scripts to read.</summary>
    public static IReadOnlyList<PublicName> Reports { get; } =
    [
        new(
            "trireme.dev/unhealthy",
            "Node taint",
            "The node has a problem, which the value names",
            "concepts/node-health.md"
        ),
        new(
            "trireme.dev/last-evacuation",
            "Node annotation",
            "When and why its pods were last moved away",
            "concepts/node-health.md"
        ),
        new("trireme.dev/side", "Node annotation", "Its side, if storage is on two", "guides/two-sides.md"),
        new("trireme.dev/cordoned-by-chaos", "Node annotation", "`trireme chaos` has cordoned it", "guides/chaos.md"),
        new(
            "trireme.dev/fenced-pods",
            "Annotation of a fencing Lease",
            "The pods that would fail over",
            "guides/fencing.md"
        ),
        new("trireme.dev/fencing-gate", "Pod label", "The fenced pod may not start yet", "guides/fencing.md"),
        new(
            "trireme.dev/AddressAssigned",
            "Service condition",
            "Where its address is from, or why it has none",
            "guides/load-balancer.md"
        ),
        new("trireme.dev/ingress", "Service label", "It leads to the built-in ingress", Ingress),
        new("trireme.dev/hosts-of", "ConfigMap label", "It lists the hosts that this namespace owns", Ingress),
        new("trireme.dev/last-backup", "PersistentVolume annotation", "The time of its last backup", Backups),
        new(
            "trireme.dev/backup-problem",
            "PersistentVolume annotation",
            "Why its backup failed or is overdue",
            Backups
        ),
        new(
            "trireme.dev/imported",
            "Annotation of an imported object",
            "What `trireme import` copied",
            "get-started/import.md"
        ),
        new(
            "trireme.dev/restore",
            "ValidatingAdmissionPolicy annotation",
            "The claims and workloads that a restore holds back",
            "guides/restore.md"
        ),
        new("trireme.dev/load", "Namespace and pod label", "It belongs to a run of `trireme load`", "guides/scale.md"),
    ];

    /// <summary>The names of the components' own state, without <c>trireme.dev/</c>.</summary>
    public static IReadOnlyList<string> Internal { get; } =
        """
            acme-digest acme-server apply-run authorities authorities-end backup-bytes backup-failed backup-series
            backup-stored-bytes backup-target backup-warning capped-replicas certificates-end certificates-overdue challenged-by
            chaos-pod cluster-id container.image-volumes container.resources contest cordoned-for disabled- drain
            drill-seconds fallback-for fencing fencing-sequence fencing-servers former-certificate
            gateway-annotations gateway-labels holder-version ingress-class last-drill last-sample machine
            machine-id mounts never no-image own-address pods-stopped preferred-holder prefetch-for probe program
            rebalance-replaces rebalance-targets recycled-claim replaced-by restored restored-from revoked-pods samples
            self-fencing servers settings simulated step storage storage-agent storage-class storage-report store
            traffic turn unreachable-peers volume waited-for-predecessor
            """.Split([' ', '\n']);
}
