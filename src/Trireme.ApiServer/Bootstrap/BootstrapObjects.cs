using System.Text.Json.Nodes;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Certificates;
using Trireme.Component.Reconciling;

namespace Trireme.ApiServer.Bootstrap;

/// <summary>The objects that API servers create at start and reconcile afterwards.</summary>
internal sealed class BootstrapObjects(ApiServerOptions options, CertificateAuthorityFile? clientAuthorities)
{
    public const string ServiceCidrs = "/apis/networking.k8s.io/v1/servicecidrs";

    public static IReadOnlyList<RequiredObject> Namespaces { get; } =
    [.. BootstrapPolicy.Namespaces.Select(name => Of(new Namespace { Metadata = new() { Name = name } }))];

    public static IReadOnlyList<RequiredObject> Roles { get; } =
    [.. Policy.ClusterRoles.Select(r => Of(r, Repairs.Rbac)), .. Policy.Roles.Select(r => Of(r, Repairs.Rbac))];

    public static IReadOnlyList<RequiredObject> Bindings { get; } =
    [
        .. Policy.ClusterRoleBindings.Select(b => Of(b, Repairs.Rbac)),
        .. Policy.RoleBindings.Select(b => Of(b, Repairs.Rbac)),
    ];

    public static IReadOnlyList<RequiredObject> PriorityClasses { get; } =
    [.. Policy.PriorityClasses.Select(c => Of(c))];

    public static IReadOnlyList<RequiredObject> PriorityLevels { get; } =
    [.. Policy.PriorityLevels.Select(OfFlowControl)];

    public static IReadOnlyList<RequiredObject> FlowSchemas { get; } = [.. Policy.FlowSchemas.Select(OfFlowControl)];

    /// <summary>The roles and bindings of the feature gates that are on.</summary>
    public IReadOnlyList<RequiredObject> GatedRbac { get; } =
    [
        .. GatedRoles
            .Of(options.FeatureGates)
            .SelectMany(r => new[] { Of(r.Role, Repairs.Rbac), Of(r.Binding, Repairs.Rbac) }),
    ];

    private static BootstrapPolicy Policy => BootstrapPolicy.Embedded;

    /// <summary>Those that are reconciled after the start, each after those that it depends on.</summary>
    public IReadOnlyList<RequiredObject> Reconciled() =>
        [
            .. Namespaces,
            .. Services(),
            .. Roles,
            .. GatedRbac,
            // No component needs this binding, and whoever removes it may be revoking a leaked admin.conf.
            .. Bindings.Where(binding => binding.Name != ClusterIdentities.Administrators),
            .. PriorityClasses,
            .. PriorityLevels,
            .. FlowSchemas,
            AuthenticationInfo(),
        ];

    /// <summary>The Service and the ServiceCIDR named <c>kubernetes</c>.</summary>
    public IReadOnlyList<RequiredObject> Services()
    {
        var ranges = ServiceRange.Parse(options.ServiceClusterIPRange);
        var cidr = new ApiDocument("networking.k8s.io/v1", "ServiceCIDR")
        {
            ["metadata"] = new ApiObject { ["name"] = "kubernetes" },
            ["spec"] = new ApiObject { ["cidrs"] = ApiArray.OfStrings(ranges.All.Select(range => range.ToString())) },
        };
        return
        [
            Of(ServiceRange.KubernetesService(ranges.First, options.SecurePort), Repairs.Service),
            new(ServiceCidrs, "kubernetes", cidr.ToUtf8()),
        ];
    }

    /// <summary>Tells extension servers which client certificates and forwarded identities to trust.</summary>
    /// <remarks>Usable values stay: a running server must not put back a CA that a rotation has just removed.</remarks>
    public RequiredObject AuthenticationInfo()
    {
        var data = new Dictionary<string, string>(StringComparer.Ordinal);
        if (clientAuthorities is not null)
        {
            data["client-ca-file"] = clientAuthorities.Pem;
        }

        if (options.RequestHeader is { } header)
        {
            data["requestheader-client-ca-file"] = File.ReadAllText(header.ClientCaFile);
            data["requestheader-allowed-names"] = ApiArray.OfStrings(header.AllowedNames).ToString();
            data["requestheader-username-headers"] = ApiArray.OfStrings(header.UsernameHeaders).ToString();
            data["requestheader-group-headers"] = ApiArray.OfStrings(header.GroupHeaders).ToString();
            data["requestheader-extra-headers-prefix"] = ApiArray.OfStrings(header.ExtraHeadersPrefix).ToString();
        }

        return Of(
            new ConfigMap
            {
                Metadata = new() { Namespace = "kube-system", Name = "extension-apiserver-authentication" },
                Data = data,
            },
            Repairs.Data(
                (key, value) => value.Contains(IsBundle(key) ? "BEGIN CERTIFICATE" : "[", StringComparison.Ordinal)
            )
        );
    }

    /// <summary>At start a server publishes its settings. It adds its CAs, since peers may still use others.</summary>
    public static void PublishAuthenticationInfo(JsonObject actual, JsonObject desired)
    {
        foreach (var (key, node) in desired["data"]?.AsObject() ?? [])
        {
            var data = actual["data"] ??= new JsonObject();
            var (present, value) = ((string?)data[key] ?? "", (string?)node ?? "");
            if (!IsBundle(key) || present.Length == 0)
            {
                data[key] = value;
            }
            else if (!present.Contains(value.Trim(), StringComparison.Ordinal))
            {
                data[key] = present.TrimEnd() + "\n" + value;
            }
        }
    }

    private static bool IsBundle(string key) => key.EndsWith("ca-file", StringComparison.Ordinal);

    private static RequiredObject OfFlowControl<T>(T obj)
        where T : class, IKubernetesObject<T>
    {
        var carriesOnlyWorkloads = obj.Metadata.Name is "workload-low" or "global-default" or "service-accounts";
        return Of(obj, carriesOnlyWorkloads ? null : Repairs.Spec) with
        {
            FieldManager = "api-priority-and-fairness-config-producer-v1",
        };
    }

    private static RequiredObject Of<T>(T obj, Repair? repair = null)
        where T : class, IKubernetesObject<T> =>
        new(T.Resource.Path(obj.Metadata.Namespace), obj.Metadata.Name!, ModelJson.ToUtf8(obj), repair);
}
