using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Client;
using Trireme.Ingress.Planning;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Publishing;

/// <summary>This replica's EndpointSlice in each front's Service. Each has its own, since each has ports of its own choice.</summary>
/// <param name="node">Name of the machine's node.</param>
/// <param name="address">Its address.</param>
/// <param name="opening">Where a door is open, or null.</param>
internal sealed class ReplicaSlices(string node, IPAddress address, Func<Door, (int Port, bool HasHttp3)?> opening)
{
    /// <summary>What is to be written so that the slices say what is served here.</summary>
    /// <param name="plan">That is served.</param>
    /// <param name="isLeaving">Whether the process stops: it then gets new connections only where there is no other replica.</param>
    public IEnumerable<Chore> Chores(Plan plan, bool isLeaving)
    {
        foreach (var front in plan.Fronts.Where(f => f.Service is { Metadata.DeletionTimestamp: null }))
        {
            var name = $"{front.Name.Name}.{Front.Shortened(node, NameRules.LabelMaxLength)}";
            var (present, wanted) = (front.Slices.FirstOrDefault(s => s.Metadata.Name == name), Wanted(front, name, isLeaving));
            var key = $"EndpointSlice/{front.Name.Namespace}/{name}";
            if (wanted.Ports!.Count > 0 && (present is null || isLeaving))
            {
                // No plan follows the last word of a process: it is said whatever was seen, also of a slice that is too new to have been.
                yield return new Chore(key, front.Gateway, (client, token) => isLeaving ? client.UpdateAsync(wanted, token) : client.CreateAsync(wanted, token));
            }
            else if (present is not null && (wanted.Ports.Count == 0 || present.AddressType != wanted.AddressType))
            {
                yield return new Chore(key, null, (client, token) => client.DeleteAsync<EndpointSlice>(front.Name.Namespace, name, new DeleteRequest(PreconditionUid: present.Metadata.Uid), token));
            }
            else if (present is not null && !Essence(present).SequenceEqual(Essence(wanted)))
            {
                wanted.Metadata.ResourceVersion = present.Metadata.ResourceVersion;
                yield return new Chore(key, front.Gateway, (client, token) => client.UpdateAsync(wanted, token));
            }
        }
    }

    private static IEnumerable<object?> Essence(EndpointSlice slice) =>
    [
        slice.Metadata.OwnerReferences?.FirstOrDefault()?.Uid,
        .. (slice.Ports ?? []).Select(p => (object)(p.Name, p.Protocol, p.Port)),
        .. (slice.Endpoints ?? []).Select(e => (object)(e.Addresses?.FirstOrDefault(), e.NodeName, e.Conditions?.Ready, e.Conditions?.Serving, e.Conditions?.Terminating)),
    ];

    private EndpointSlice Wanted(Front front, string name, bool isLeaving) => new()
    {
        Metadata = new ObjectMeta
        {
            Namespace = front.Name.Namespace,
            Name = name,
            Labels = new() { [WellKnownLabels.ServiceName] = front.Name.Name, [ClusterView.ManagedByLabel] = ClusterView.Manager },
            OwnerReferences = [new OwnerReference { ApiVersion = "v1", Kind = "Service", Name = front.Name.Name, Uid = front.Service!.Metadata.Uid, Controller = true }],
        },
        AddressType = address.AddressFamily == AddressFamily.InterNetwork ? "IPv4" : "IPv6",
        Endpoints = [new Endpoint { Addresses = [address.ToString()], NodeName = node, Conditions = new() { Ready = !isLeaving, Serving = true, Terminating = isLeaving } }],
        Ports = [.. front.Doors.SelectMany(Ports)],
    };

    private IEnumerable<EndpointPort> Ports(Door door)
    {
        if (opening(door) is var (port, hasHttp3))
        {
            yield return new EndpointPort { Name = door.Name, Protocol = "TCP", Port = port };
            if (hasHttp3)
            {
                yield return new EndpointPort { Name = door.Name + FrontServices.Http3Suffix, Protocol = "UDP", Port = port };
            }
        }
    }
}
