using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Client;
using Trireme.Ingress.Objects;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Watching;

/// <summary>What is known of the cluster. Services, their endpoints and namespaces are watched only while there is an Ingress or a Gateway of ours.</summary>
internal sealed class ClusterView
{
    /// <summary>On the replicas' own EndpointSlices.</summary>
    public const string ManagedByLabel = "endpointslice.kubernetes.io/managed-by";

    /// <summary>The value of that label.</summary>
    public const string Manager = "ingress.trireme.dev";

    /// <summary>On the ConfigMaps that say which hosts a namespace has: its name.</summary>
    public const string HostsOfLabel = "trireme.dev/hosts-of";

    /// <summary>Where those are.</summary>
    public const string OwnNamespace = "kube-system";

    private readonly WatchContext _context;
    private readonly List<Func<bool>> _optional = [];
    private volatile HashSet<NamespacedName> _referred = [];
    private volatile bool _isPlanning;

    /// <param name="context">What all watches share.</param>
    /// <param name="endpointsChanged">Is told the Service. Endpoints change often, and need no new plan.</param>
    public ClusterView(WatchContext context, Action<NamespacedName> endpointsChanged)
    {
        _context = context;
        IngressClasses = new Followed<IngressClass>(context).Set(true);
        Ingresses = new Followed<IngressObject>(context).Set(true);
        OwnServices = new Followed<Service>(context) { Selection = new() { LabelSelector = WellKnownLabels.Ingress + "=true" } }.Set(true);
        HostRecords = new Followed<ConfigMap>(context) { Namespace = OwnNamespace, Selection = new() { LabelSelector = HostsOfLabel } }.Set(true);
        Namespaces = new Followed<Namespace>(context) { Part = Parts.OfNamespace };
        Switches = new Followed<Namespace>(context) { Selection = new() { FieldSelector = "metadata.name=" + OwnNamespace } };
        Nodes = new Followed<Node>(context) { Part = Parts.OfNode, Matters = (former, present) => former is null || present is null };
        Services = new Followed<Service>(context)
        {
            IsServed = service => Nodes.IsWatched || _referred.Contains(NamespacedName.Of(service)),
            Matters = (former, present) => _isPlanning || _referred.Contains(NamespacedName.Of((present ?? former)!)),
        };
        Slices = new Followed<EndpointSlice>(context)
        {
            Part = Parts.OfSlice,
            Index = slice => ServiceOf(slice) is { } service ? [service.ToString()] : [],
            IsServed = slice => ServiceOf(slice) is { } service && _referred.Contains(service),
            Matters = (former, present) =>
            {
                foreach (var service in new[] { ServiceOf(former), ServiceOf(present) }.OfType<NamespacedName>().Distinct())
                {
                    endpointsChanged(service);
                }

                context.Saved.Touch();
                return IsOwn(former) || IsOwn(present);
            },
        };
        CertManager = Definition("certificates.cert-manager.io");
        GatewayClasses = Optional<GatewayClass>(served => HasGatewayApi = served);
        Gateways = Optional<Gateway>();
        HttpRoutes = Optional<HttpRoute>();
        GrpcRoutes = Optional<GrpcRoute>();
        TlsRoutes = Optional<TlsRoute>();
        BackendTlsPolicies = Optional<BackendTlsPolicy>();
        Grants = Optional<ReferenceGrant>();
    }

    public Followed<IngressClass> IngressClasses { get; }

    public Followed<IngressObject> Ingresses { get; }

    /// <summary>Those by which traffic arrives.</summary>
    public Followed<Service> OwnServices { get; }

    /// <summary>Which namespace has which hosts.</summary>
    public Followed<ConfigMap> HostRecords { get; }

    public Followed<Service> Services { get; }

    public Followed<EndpointSlice> Slices { get; }

    public Followed<Namespace> Namespaces { get; }

    /// <summary>Only <see cref="OwnNamespace"/>, whose annotations hold the cluster's switches.</summary>
    public Followed<Namespace> Switches { get; }

    public Followed<GatewayClass> GatewayClasses { get; }

    public Followed<Gateway> Gateways { get; }

    public Followed<HttpRoute> HttpRoutes { get; }

    public Followed<GrpcRoute> GrpcRoutes { get; }

    public Followed<TlsRoute> TlsRoutes { get; }

    public Followed<BackendTlsPolicy> BackendTlsPolicies { get; }

    /// <summary>Watched only while an Ingress has an <c>auth-url</c>, which must not reach them.</summary>
    public Followed<Node> Nodes { get; }

    public Followed<ReferenceGrant> Grants { get; }

    /// <summary>Its definition, if it is installed. Watched only with automatic HTTPS.</summary>
    public Followed<CustomResourceDefinition> CertManager { get; }

    /// <summary>Whether there can be GatewayClasses.</summary>
    public bool HasGatewayApi { get; private set; }

    public static bool IsOwn(EndpointSlice? slice) => slice?.Metadata.Labels?.GetValueOrDefault(ManagedByLabel) == Manager;

    /// <summary>Watches the kinds of Gateway API that are installed by now; true when all their objects are known.</summary>
    public bool FollowDefinitions() => _optional.ConvertAll(follow => follow()).TrueForAll(isKnown => isKnown);

    /// <summary>Until <see cref="EndPlan"/> every Service matters: which of them the new plan refers to is not known yet.</summary>
    public void BeginPlan() => _isPlanning = true;

    public void EndPlan(HashSet<NamespacedName> referred)
    {
        _referred = referred;
        _isPlanning = false;
    }

    private static NamespacedName? ServiceOf(EndpointSlice? slice) =>
        slice?.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.ServiceName) is { } name ? new NamespacedName(slice.Metadata.Namespace!, name) : null;

    private Followed<CustomResourceDefinition> Definition(string name) => new(_context) { Selection = new() { FieldSelector = "metadata.name=" + name }, Part = Parts.OfDefinition };

    private Followed<T> Optional<T>(Action<bool>? told = null)
        where T : class, IKubernetesObject<T>
    {
        var name = $"{T.Resource.Plural}.{T.Resource.Group}";
        var definitions = Definition(name).Set(true);
        var objects = new Followed<T>(_context);
        _optional.Add(() =>
        {
            var isKnown = definitions.IsKnown;
            var isServed = definitions.Get(null, name) is { } definition
                && definition.Spec?.Versions?.Exists(v => v.Served && v.Name == T.Resource.Version) == true
                && definition.Status?.Conditions?.Exists(c => c is { Type: "Established", Status: "True" }) == true;
            told?.Invoke(isServed);
            return objects.Set(isServed).IsKnown && isKnown;
        });
        return objects;
    }
}
