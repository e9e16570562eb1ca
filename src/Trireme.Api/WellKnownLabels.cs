namespace Trireme.Api;

/// <summary>Labels whose meaning Kubernetes defines.</summary>
/// <remarks>https://kubernetes.io/docs/reference/labels-annotations-taints/</remarks>
public static class WellKnownLabels
{
    /// <summary>Zone of a node: what is in one may fail together.</summary>
    public const string Zone = "topology.kubernetes.io/zone";

    /// <summary>Region of a node: several zones.</summary>
    public const string Region = "topology.kubernetes.io/region";

    /// <summary>Name of a node as a label, so that terms can ask for it.</summary>
    public const string Hostname = "kubernetes.io/hostname";

    /// <summary>On nodes that carry the control plane.</summary>
    public const string ControlPlane = "node-role.kubernetes.io/control-plane";

    /// <summary>On an EndpointSlice: the Service that it belongs to.</summary>
    public const string ServiceName = "kubernetes.io/service-name";

    /// <summary>On a Service that another proxy implements.</summary>
    public const string ServiceProxyName = "service.kubernetes.io/service-proxy-name";

    /// <summary>On the endpoints of a headless Service, which proxies skip.</summary>
    public const string Headless = "service.kubernetes.io/headless";

    /// <summary>Of each Namespace: its name, so that selectors can ask for it.</summary>
    public const string NamespaceName = "kubernetes.io/metadata.name";

    /// <summary>Operating system of a node, as Go names it.</summary>
    public const string OperatingSystem = "kubernetes.io/os";

    /// <summary>Kind of processor of a node, as Go names it.</summary>
    public const string Architecture = "kubernetes.io/arch";

    /// <summary>On Endpoints of which no EndpointSlices are to be made.</summary>
    public const string SkipMirror = "endpointslice.kubernetes.io/skip-mirror";

    /// <summary>With the value <c>true</c>, of a Service that leads to Trireme's ingress proxy.</summary>
    public const string Ingress = "trireme.dev/ingress";

    /// <summary>With the value <c>true</c>, of a node that only says that its pods run.</summary>
    public const string Simulated = "trireme.dev/simulated";

    /// <summary>The revision of the StatefulSet or DaemonSet that a pod was created from.</summary>
    public const string ControllerRevisionHash = "controller-revision-hash";
}
