using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Planning;
using Trireme.Ingress.Watching;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Publishing;

/// <summary>The Service of each front: of type LoadBalancer, without a selector, and local, so that a request stays on the machine that has the address and keeps its sender.</summary>
/// <remarks>Whatever else people set there stays: source ranges, a class, annotations, and on that of the Ingresses an address.</remarks>
internal static class FrontServices
{
    /// <summary>Of the UDP port beside a port with TLS.</summary>
    public const string Http3Suffix = "-quic";

    // The keys that came from the Gateway, so that they can go when it drops them.
    private const string LabelsNote = "trireme.dev/gateway-labels";
    private const string AnnotationsNote = "trireme.dev/gateway-annotations";

    /// <summary>What is to be made, mended or removed.</summary>
    public static IEnumerable<Chore> Chores(Plan plan, ClusterView view, FrontServiceMemory memory)
    {
        foreach (var front in plan.Fronts.Where(f => f is { IsTaken: false, Doors.Count: > 0, Service: null or { Metadata.DeletionTimestamp: null } }))
        {
            var wanted = Wanted(front, memory);
            if (!ModelJson.JsonEquals(wanted, front.Service))
            {
                yield return new Chore($"Service/{front.Name}", front.Gateway, (client, token) => front.Service is null ? client.CreateAsync(wanted, token) : client.UpdateAsync(wanted, token));
            }
        }

        // A class keeps its Service without Ingresses too: that has its address and its source ranges.
        var ofClasses = view.IngressClasses.All.Select(c => new IngressClassSettings(c.Metadata)).Where(c => c.HasOwnAddress).Select(Front.NameOf);
        var needed = plan.Fronts.Select(f => f.Name).Concat(ofClasses).ToHashSet();
        foreach (var service in view.OwnServices.All.Where(s => s.Metadata.DeletionTimestamp is null && !needed.Contains(NamespacedName.Of(s))))
        {
            if (Front.GatewayOf(service) is not null || Front.IsForIngresses(service))
            {
                var seen = Front.GatewayOf(service) is { } name ? VersionsOf([view.Gateways.Get(service.Metadata.Namespace, name)]) : VersionsOf(plan.SeenIngresses);
                yield return new Chore($"Service/{NamespacedName.Of(service)}", null, (client, token) => RemoveAsync(client.Confirmed(), service, seen, token));
            }
        }
    }

    // An address that is given up may never come back: the store itself is asked whether things are as they were seen.
    private static async Task RemoveAsync(IApiClient client, Service service, HashSet<string?> seen, CancellationToken cancellationToken)
    {
        var present = Front.GatewayOf(service) is { } name
            ? VersionsOf([await client.FindAsync<Gateway>(service.Metadata.Namespace, name, cancellationToken)])
            : VersionsOf((await client.ListAsync<IngressObject>(null, null, cancellationToken)).Items);
        if (present.IsSubsetOf(seen))
        {
            await client.DeleteAsync<Service>(service.Metadata.Namespace, service.Metadata.Name!, new DeleteRequest(PreconditionUid: service.Metadata.Uid), cancellationToken);
        }
    }

    private static HashSet<string?> VersionsOf(IEnumerable<IKubernetesObject?> objects) => [.. objects.OfType<IKubernetesObject>().Select(o => o.Metadata.ResourceVersion)];

    private static Service Wanted(Front front, FrontServiceMemory memory)
    {
        var service = front.Service?.Clone() ?? memory.NewService(front.Name);
        var (labels, spec) = (service.Metadata.Labels ??= [], service.Spec ??= new ServiceSpec());
        if (front.Gateway is { } gateway)
        {
            var annotations = service.Metadata.Annotations ??= [];
            Propagate(gateway.Spec.Infrastructure.Labels, labels, annotations, LabelsNote);
            Propagate(gateway.Spec.Infrastructure.Annotations, annotations, annotations, AnnotationsNote);
            service.Metadata.Annotations = annotations.Count == 0 ? null : annotations;
            if (gateway.Metadata.Name!.Length <= NameRules.LabelMaxLength)
            {
                labels[GatewayApi.NameLabel] = gateway.Metadata.Name;
            }

            service.Metadata.OwnerReferences =
                [new OwnerReference { ApiVersion = gateway.ApiVersion, Kind = gateway.Kind, Name = gateway.Metadata.Name, Uid = gateway.Metadata.Uid, Controller = true }];
            spec.LoadBalancerIP = front.WantedAddress;
        }

        if (front.IsOfClass)
        {
            labels[IngressClassSettings.ServiceLabel] = "true";
            spec.LoadBalancerIP = front.WantedAddress;
        }

        labels[WellKnownLabels.Ingress] = "true";
        (spec.Type, spec.ExternalTrafficPolicy, spec.Selector) = ("LoadBalancer", "Local", null);
        var former = spec.Ports ?? [];
        var offered = front.Slices.SelectMany(s => s.Ports ?? []).Select(p => p.Name).ToHashSet();
        spec.Ports =
        [
            .. front.Doors.Select(d => Port(d.Name, "TCP", d.Port)),
            .. front.Doors.Where(d => offered.Contains(d.Name + Http3Suffix)).Select(d => Port(d.Name + Http3Suffix, "UDP", d.Port)),
        ];
        return service;

        // One that is there keeps its node port.
        ServicePort Port(string name, string protocol, int port) =>
            former.Find(p => (p.Name, p.Protocol, p.Port) == (name, protocol, port)) ?? new ServicePort { Name = name, Protocol = protocol, Port = port };
    }

    private static void Propagate(Dictionary<string, string> from, Dictionary<string, string> to, Dictionary<string, string> notes, string note)
    {
        foreach (var key in (notes.GetValueOrDefault(note) ?? "").Split(',').Except(from.Keys))
        {
            to.Remove(key);
        }

        foreach (var (key, value) in from)
        {
            to[key] = value;
        }

        notes[note] = string.Join(',', from.Keys.Order(StringComparer.Ordinal));
        if (from.Count == 0)
        {
            notes.Remove(note);
        }
    }
}
