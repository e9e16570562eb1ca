using System.Security.Cryptography;
using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Planning;

/// <summary>What has one address: a Gateway, an IngressClass, or all other Ingresses together. Its traffic arrives by a Service whose endpoints are the replicas.</summary>
internal sealed class Front
{
    /// <param name="gateway">Null for the Ingresses.</param>
    /// <param name="view">Where its Service is looked for.</param>
    /// <param name="plan">That it is part of.</param>
    /// <param name="ownClass">The IngressClass, if it has its own address.</param>
    public Front(Gateway? gateway, ClusterView view, Plan plan, IngressClassSettings? ownClass = null)
    {
        (Gateway, IsOfClass, WantedAddress) = (gateway, ownClass is not null, ownClass?.WantedAddress);
        var ofIngresses = ownClass is null ? OfIngresses : NameOf(ownClass);
        Name = gateway is null ? ofIngresses : new NamespacedName(gateway.Metadata.Namespace!, Shortened("trireme-gateway-" + gateway.Metadata.Name, NameRules.LabelMaxLength));
        var found = view.Services.Get(Name.Namespace, Name.Name);
        Service = found is not null && (gateway is null ? IsLabelled(found) : GatewayOf(found) == gateway.Metadata.Name) ? found : null;
        IsTaken = found is not null && Service is null;
        Slices = [.. view.Slices.Under(Name.ToString()).Where(ClusterView.IsOwn)];
        plan.Services.Add(Name);
        plan.Fronts.Add(this);
    }

    public static NamespacedName OfIngresses { get; } = new(ClusterView.OwnNamespace, "trireme-ingress");

    public Gateway? Gateway { get; }

    public bool IsOfClass { get; }

    /// <summary>Of its Service.</summary>
    public NamespacedName Name { get; }

    /// <summary>Null until it is made.</summary>
    public Service? Service { get; }

    /// <summary>Whether somebody else's Service has the name. That is never touched.</summary>
    public bool IsTaken { get; }

    /// <summary>One of each replica.</summary>
    public IReadOnlyList<EndpointSlice> Slices { get; }

    /// <summary>Without any, a Service that is there stays as it is: a mistake in a Gateway does not cost its address.</summary>
    public List<Door> Doors { get; } = [];

    /// <summary>The address that it asks for.</summary>
    public string? WantedAddress { get; set; }

    public List<LoadBalancerIngress> Addresses => Service?.Status?.LoadBalancer?.Ingress ?? [];

    /// <summary>Whether a replica serves all its doors.</summary>
    public bool IsServed => Slices.Any(s => IsReady(s) && Doors.TrueForAll(d => s.Ports?.Exists(p => p.Name == d.Name) == true));

    public static bool IsReady(EndpointSlice slice) => slice.Endpoints is [{ Conditions.Ready: true }];

    public static bool IsLabelled(Service service) => service.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.Ingress) == "true";

    public static NamespacedName NameOf(IngressClassSettings ownClass) => new(OfIngresses.Namespace, Shortened($"{OfIngresses.Name}-{ownClass.Name}", NameRules.LabelMaxLength));

    public static bool IsForIngresses(Service service) => NamespacedName.Of(service) == OfIngresses
        || (service.Metadata.Namespace == OfIngresses.Namespace && service.Metadata.Labels?.ContainsKey(IngressClassSettings.ServiceLabel) == true);

    /// <summary>The name of the Gateway for which a Service was made; null if for none.</summary>
    public static string? GatewayOf(Service service) =>
        service.Metadata.OwnerReferences?.Find(o => o.Controller == true && o.Kind == Gateway.Resource.Kind && o.ApiVersion == Gateway.Resource.ApiVersion)?.Name;

    /// <summary>The name itself if it is short enough and has no dots; else its beginning and a hash.</summary>
    public static string Shortened(string name, int length) => name.Length <= length && !name.Contains('.', StringComparison.Ordinal) ? name
        : $"{name[..Math.Min(name.Length, length - 9)].Replace('.', '-')}-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)), 0, 4)}";
}
