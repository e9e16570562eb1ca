using Trireme.Api.Models;
using Trireme.Api.Models.Apiextensions.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.Ingress.Watching;

/// <summary>What is read of objects that are many or large, each with a copy of the same fields: <see cref="Followed{T}.Part"/>.</summary>
internal static class Parts
{
    private const string Metadata = "metadata{name namespace uid resourceVersion labels ownerReferences}";

    public static (Projection, Func<Namespace, Namespace>) OfNamespace { get; } = (Projection.Parse(Metadata), space => new() { Metadata = Copy(space.Metadata) });

    public static (Projection, Func<Node, Node>) OfNode { get; } = (
        Projection.Parse(Metadata + " spec{podCIDRs} status{addresses}"),
        node => new() { Metadata = Copy(node.Metadata), Spec = new() { PodCIDRs = node.Spec?.PodCIDRs }, Status = new() { Addresses = node.Status?.Addresses } });

    public static (Projection, Func<EndpointSlice, EndpointSlice>) OfSlice { get; } = (
        Projection.Parse(Metadata + " addressType ports endpoints[]{addresses conditions nodeName targetRef{kind name uid}}"),
        slice => new()
        {
            Metadata = Copy(slice.Metadata),
            AddressType = slice.AddressType,
            Ports = slice.Ports,
            Endpoints = slice.Endpoints?.ConvertAll(e => new Endpoint { Addresses = e.Addresses, Conditions = e.Conditions, NodeName = e.NodeName, TargetRef = Copy(e.TargetRef) }),
        });

    public static (Projection, Func<CustomResourceDefinition, CustomResourceDefinition>) OfDefinition { get; } = (
        Projection.Parse(Metadata + " spec{versions[]{name served}} status{conditions}"),
        definition => new()
        {
            Metadata = Copy(definition.Metadata),
            Spec = new() { Versions = definition.Spec?.Versions?.ConvertAll(v => new CustomResourceDefinitionVersion { Name = v.Name, Served = v.Served }) },
            Status = new() { Conditions = definition.Status?.Conditions },
        });

    private static ObjectReference? Copy(ObjectReference? read) => read is null ? null : new() { Kind = read.Kind, Name = read.Name, Uid = read.Uid };

    private static ObjectMeta Copy(ObjectMeta read) =>
        new() { Name = read.Name, Namespace = read.Namespace, Uid = read.Uid, ResourceVersion = read.ResourceVersion, Labels = read.Labels, OwnerReferences = read.OwnerReferences };
}
