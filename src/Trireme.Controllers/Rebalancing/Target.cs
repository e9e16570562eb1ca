using Trireme.Api.Models.Core.V1;

namespace Trireme.Controllers.Rebalancing;

/// <summary>A stable node that may receive a replica.</summary>
/// <remarks>The scheduler decides what fits. This estimate only avoids creating pods that cannot.</remarks>
internal sealed class Target(Node node, Func<IEnumerable<Pod>> pods)
{
    private static readonly string[] s_resources = ["cpu", "memory", "pods"];

    private readonly Dictionary<string, decimal> _used = [];
    private readonly List<Pod> _reserved = [];

    public Node Node => node;

    /// <summary>The pods that take up room on it, including those with a reservation.</summary>
    public IEnumerable<Pod> Pods => pods().Where(pod => !pod.IsTerminal()).Concat(_reserved);

    public void Reserve(Pod pod)
    {
        _reserved.Add(pod);
        _used.Clear();
    }

    /// <summary>Whether it has enough of the extended resources that the pod requests.</summary>
    public bool HasDevicesFor(Pod pod) =>
        (pod.Spec?.Containers ?? [])
            .SelectMany(container => container.Resources?.Requests ?? [])
            .Select(request => request.Key)
            .Where(name => name.Contains('/', StringComparison.Ordinal))
            .All(name =>
                Used(name) + Requested(pod, name) <= (PodResources.Amount(node.Status?.Allocatable, name) ?? 0)
            );

    public bool HasRoomFor(Pod pod) =>
        s_resources.All(resource =>
            PodResources.Amount(node.Status?.Allocatable, resource) is not { } allocatable
            || Used(resource) + Requested(pod, resource) <= allocatable
        );

    private static decimal Requested(Pod pod, string resource) =>
        resource == "pods"
            ? 1
            : pod.Spec?.Containers?.Sum(container => PodResources.Amount(container.Resources?.Requests, resource)) ?? 0;

    private decimal Used(string resource)
    {
        if (!_used.TryGetValue(resource, out var used))
        {
            _used[resource] = used = Pods.Sum(pod => Requested(pod, resource));
        }

        return used;
    }
}
