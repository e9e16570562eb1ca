using System.Text.Json;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;
using Trireme.Api.Selectors;
using Trireme.Api.Validation;

namespace Trireme.Proxy.Policies;

/// <summary>The little that is kept of a pod: every node holds all of the cluster's.</summary>
internal sealed class PolicyPod : IKubernetesObject<PolicyPod>
{
    /// <summary>Named ports of one pod that count: they go into the kernels of all nodes, for rules of other namespaces.</summary>
    public const int MaxNamedPorts = 100;

    public static ResourceInfo Resource => Pod.Resource;

    /// <summary>What is read of it.</summary>
    public static Projection Projection { get; } = Projection.Parse($$"""
        metadata{name namespace uid resourceVersion labels creationTimestamp deletionTimestamp annotations{ {{PodStates.MirrorAnnotation}} } }
        spec{nodeName hostNetwork containers[]{ports} initContainers[]{ports restartPolicy} } status{phase podIP podIPs}
        """);

    public string? ApiVersion { get; set; }

    public string? Kind { get; set; }

    public ObjectMeta Metadata { get; set; } = new();

    /// <summary>Where it runs; null unless it has or will get an address of its own. That of a pod which has finished may be another's by now.</summary>
    public string? Node { get; init; }

    public Address[] Addresses { get; init; } = [];

    /// <summary>Its ports that have names, with protocols as nft calls them.</summary>
    public (string Name, string Protocol, int Number)[] Ports { get; init; } = [];

    /// <summary>As its sandbox names it. A static pod has another uid than its mirror, and is known by its name alone.</summary>
    public string Identity => Sandbox.Identify(Metadata.Namespace, Metadata.Name, Metadata.Annotations?.ContainsKey(PodStates.MirrorAnnotation) == true ? null : Metadata.Uid);

    public static PolicyPod Read(ref ModelReader reader) => Of(Pod.Read(ref reader));

    public static PolicyPod Of(Pod pod)
    {
        if (pod.Spec is not { NodeName.Length: > 0, HostNetwork: not true } spec || pod.IsTerminal())
        {
            return new PolicyPod { Metadata = pod.Metadata };
        }

        var addresses = (pod.Status?.PodIPs ?? []).Select(a => a.Ip).Append(pod.Status?.PodIP);
        var ports = (spec.Containers ?? []).Concat((spec.InitContainers ?? []).Where(c => c.IsSidecar())).SelectMany(c => c.Ports ?? []);
        return new PolicyPod
        {
            Metadata = pod.Metadata,
            Node = spec.NodeName,
            Addresses = [.. addresses.Select(a => AddressRules.TryParse(a, out var address) ? Address.Of(address) : (Address?)null).OfType<Address>().Distinct()],
            Ports =
            [
                .. ports.Where(p => p is { Name.Length: > 0, ContainerPortValue: > 0 and <= ushort.MaxValue } && PortChoice.ProtocolOf(p.Protocol) is not null)
                    .Select(p => (p.Name!, PortChoice.ProtocolOf(p.Protocol)!, p.ContainerPortValue)).Distinct().Take(MaxNamedPorts),
            ],
        };
    }

    /// <summary>Whether a later version of it makes the same rules.</summary>
    public bool IsLike(PolicyPod other) =>
        Node == other.Node && Addresses.SequenceEqual(other.Addresses) && Ports.SequenceEqual(other.Ports) && LabelSets.AreSame(Metadata.Labels, other.Metadata.Labels)
        && Metadata.DeletionTimestamp.HasValue == other.Metadata.DeletionTimestamp.HasValue;

    public void Write(Utf8JsonWriter writer) => throw new InvalidOperationException("A pod that was read in part cannot be written");
}
