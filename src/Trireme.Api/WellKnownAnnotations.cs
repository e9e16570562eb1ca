namespace Trireme.Api;

/// <summary>Annotations whose meaning Kubernetes defines, and that more than one room names.</summary>
/// <remarks>https://kubernetes.io/docs/reference/labels-annotations-taints/</remarks>
public static class WellKnownAnnotations
{
    /// <summary>What <c>kubectl apply</c> sent last, when it merged on the client's side.</summary>
    public const string LastApplied = "kubectl.kubernetes.io/last-applied-configuration";

    /// <summary>Of a pod: among equals, the cheapest goes first.</summary>
    public const string PodDeletionCost = "controller.kubernetes.io/pod-deletion-cost";

    /// <summary>Of Endpoints that older programs use as the lock of an election.</summary>
    public const string Leader = "control-plane.alpha.kubernetes.io/leader";

    /// <summary>Of a Secret that holds a token: whose it is.</summary>
    public const string ServiceAccountName = "kubernetes.io/service-account.name";

    /// <summary>Of a default role or binding: <c>false</c> keeps the API server from completing it.</summary>
    public const string RbacAutoUpdate = "rbac.authorization.kubernetes.io/autoupdate";

    /// <summary>Of an Ingress: its class, from before there was a field for it.</summary>
    public const string IngressClass = "kubernetes.io/ingress.class";

    /// <summary>Of an IngressClass: Ingresses that name none get this one.</summary>
    public const string IsDefaultIngressClass = "ingressclass.kubernetes.io/is-default-class";

    /// <summary>Of a claim or volume: its class, from before there was a field for it.</summary>
    public const string StorageClass = "volume.beta.kubernetes.io/storage-class";

    /// <summary>With the value <c>true</c>, of a <see cref="WellKnownLabels.Simulated"/> node: it is silent, as if it had lost power.</summary>
    public const string PoweredOff = "trireme.dev/powered-off";
}
