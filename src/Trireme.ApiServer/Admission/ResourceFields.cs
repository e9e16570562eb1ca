using System.Globalization;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models.Core.V1;

namespace Trireme.ApiServer.Admission;

/// <summary>Reads the resources of containers and pods from documents that are still being admitted, and may hold anything.</summary>
internal static class ResourceFields
{
    /// <summary>A quantity under a name; null when there is none.</summary>
    public static decimal? Read(ApiObject? quantities, string name) => quantities?[name] is { } node && Text(node) is { } text && Quantity.TryParse(text, out var value) ? value : null;

    /// <summary>The containers of a pod's spec that can have resources: its init containers, then the others.</summary>
    public static IEnumerable<ApiObject> ContainersOf(ApiObject? spec) => (spec?.GetArray("initContainers")?.Objects ?? []).Concat(spec?.GetArray("containers")?.Objects ?? []);

    /// <summary>The requests or limits of a container.</summary>
    public static ApiObject? Resources(ApiObject container, string list) => container.GetObject("resources")?.GetObject(list);

    /// <summary>As much of a pod's spec as <see cref="Api.Pods.PodResources"/> asks for.</summary>
    public static PodSpec OfPod(ApiObject? spec) => new()
    {
        Containers = Containers(spec?.GetArray("containers")),
        InitContainers = Containers(spec?.GetArray("initContainers")),
        Resources = Requirements(spec),
        Overhead = Quantities(spec?.GetObject("overhead")),
    };

    /// <summary>As much of a pod as <see cref="Api.Pods.PodResources"/> asks for, what it holds while it is resized included.</summary>
    public static Pod OfPod(ApiDocument pod) => new()
    {
        Spec = OfPod(pod.Spec),
        Status = new PodStatus
        {
            Conditions = [.. (pod.Status?.GetArray("conditions")?.Objects ?? []).Select(c => new PodCondition { Type = c.GetString("type"), Reason = c.GetString("reason") })],
            AllocatedResources = Quantities(pod.Status?.GetObject("allocatedResources")),
            Resources = Requirements(pod.Status),
            ContainerStatuses = Statuses(pod.Status?.GetArray("containerStatuses")),
            InitContainerStatuses = Statuses(pod.Status?.GetArray("initContainerStatuses")),
        },
    };

    private static List<ContainerStatus> Statuses(ApiArray? statuses) =>
    [
        .. (statuses?.Objects ?? []).Select(s => new ContainerStatus
        {
            Name = s.GetString("name"),
            AllocatedResources = Quantities(s.GetObject("allocatedResources")),
            Resources = Requirements(s),
        }),
    ];

    private static List<Container> Containers(ApiArray? containers) =>
        [.. (containers?.Objects ?? []).Select(c => new Container { Name = c.GetString("name"), RestartPolicy = c.GetString("restartPolicy"), Resources = Requirements(c) })];

    private static ResourceRequirements? Requirements(ApiObject? owner) => owner?.GetObject("resources") is { } resources
        ? new ResourceRequirements { Requests = Quantities(resources.GetObject("requests")), Limits = Quantities(resources.GetObject("limits")) }
        : null;

    private static Dictionary<string, Quantity>? Quantities(ApiObject? quantities)
    {
        if (quantities is null)
        {
            return null;
        }

        var read = new Dictionary<string, Quantity>(StringComparer.Ordinal);
        foreach (var (name, node) in quantities)
        {
            if (Text(node) is { } text)
            {
                read[name] = new Quantity(text);
            }
        }

        return read;
    }

    private static string? Text(ApiNode node) => node.AsString() ?? node.AsInt64()?.ToString(CultureInfo.InvariantCulture);
}
