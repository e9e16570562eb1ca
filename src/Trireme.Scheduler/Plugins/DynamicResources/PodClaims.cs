using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;
using Trireme.Scheduler.Devices;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.DynamicResources;

/// <summary>The devices that a pod would get on one node, or the reason why it gets none.</summary>
internal sealed record NodeDevices(SchedulingStatus Status, List<DeviceChoice> Choices, ExtendedClaim? Extended = null);

/// <summary>A pod's claims during one scheduling cycle.</summary>
internal sealed class PodClaims(PodInfo pod, ClusterDevices devices, DeviceBackedResources? backed) : ICycleStateData
{
    private readonly Allocator _allocator = new(devices.Catalog, devices.Claims);
    private readonly List<List<RequestOption>> _requests = [];
    private readonly List<(ResourceClaim Claim, NodeTerms Nodes)> _pinned = [];
    private readonly Dictionary<string, NodeDevices> _byNode = [];
    private readonly Dictionary<string, NodeDevices> _refusals = [];

    public List<ResourceClaim> Claims { get; } = [];

    /// <summary>Allocations that keep the pod off nodes, and that it can give up.</summary>
    public HashSet<ResourceClaim> Obstacles { get; } = [];

    /// <summary>The new allocations, once a node is chosen.</summary>
    public Dictionary<ResourceClaim, AllocationResult> Assumed { get; } = [];

    public bool HasAlternatives => _requests.Exists(options => options.Count > 1);

    // Devices belong to claims, so removing pods in a preemption trial frees none.
    public ICycleStateData Clone() => this;

    /// <summary>Looks the claims up, and returns why the pod must wait, or null.</summary>
    public string? Load(DateTimeOffset now)
    {
        var extended = new NamespacedName(pod.Namespace, DeviceClaims.ExtendedName(pod.Pod.Metadata));
        if (devices.Claims.Get(extended) is { } leftover && leftover.IsOwnedBy(pod.Pod))
        {
            Obstacles.Add(leftover);
            return $"waiting for resourceclaim \"{extended.Name}\" of an earlier attempt to be deleted";
        }

        foreach (var entry in pod.Pod.Spec?.ResourceClaims ?? [])
        {
            if (!DeviceClaims.TryResolve(pod.Pod, entry, out var name))
            {
                return $"waiting for a resourceclaim to be created from template \"{entry.ResourceClaimTemplateName}\"";
            }

            var isNew = name is not null && !Claims.Exists(claim => claim.Metadata.Name == name);
            if (isNew && Add(name!, mustBeOwned: entry.ResourceClaimName is null, now) is { } problem)
            {
                return problem;
            }
        }

        return null;
    }

    public NodeDevices On(NodeInfo node) =>
        _byNode.TryGetValue(node.Name, out var known) ? known : _byNode[node.Name] = Allocate(node);

    /// <summary>The result for a node that has passed the filter.</summary>
    public NodeDevices On(string node) => _byNode[node];

    private string? Add(string name, bool mustBeOwned, DateTimeOffset now)
    {
        // In this order: an assumption ends only after the cache shows its outcome.
        var key = new NamespacedName(pod.Namespace, name);
        var isAssumed = devices.Claims.IsAssumed(key);
        if (devices.Claims.Get(key) is not { } claim)
        {
            return $"resourceclaim \"{name}\" not found";
        }

        var problem = claim switch
        {
            { Metadata.DeletionTimestamp: not null } => "is being deleted",
            _ when mustBeOwned && !claim.IsOwnedBy(pod.Pod) => "was not created for this pod",
            _ when isAssumed && claim.Status?.Allocation is null => "is being allocated for another pod",
            { Status.ReservedFor.Count: >= DeviceClaims.MaxConsumers } when !claim.IsReservedFor(pod.Pod) =>
                $"is already used by {DeviceClaims.MaxConsumers} pods",
            _ => null,
        };
        if (
            (problem is null ? BindingConditions.Failure(claim, now) : $"resourceclaim \"{name}\" {problem}") is
            { } reason
        )
        {
            NoteObstacle(claim, onlyIfReserved: problem is not null);
            return reason;
        }

        Claims.Add(claim);
        if (claim.Status?.Allocation?.NodeSelector is { } selector)
        {
            _pinned.Add((claim, new NodeTerms(selector)));
        }

        return claim.Status?.Allocation is null ? _allocator.AddRequests(claim, _requests) : null;
    }

    private NodeDevices Allocate(NodeInfo node)
    {
        if (_pinned.FindAll(pinned => !pinned.Nodes.Match(node.Name, node.Labels)) is [_, ..] elsewhere)
        {
            elsewhere.ForEach(pinned => NoteObstacle(pinned.Claim));
            return Refuse("resourceclaim not available on the node");
        }

        List<List<RequestOption>> requests = [.. _requests];
        var classes = backed?.Classes.Where(resource => backed.NeedsClaim(resource.Key, node)).ToList();
        var extended = classes is [_, ..] ? new ExtendedClaim(pod.Pod, classes) : null;
        if (extended is not null && _allocator.AddRequests(extended.Claim, requests) is { } problem)
        {
            return Refuse(problem);
        }

        return _allocator.Allocate(node, requests, out var reason) is { } choices
            ? new NodeDevices(SchedulingStatus.Success, choices, extended)
            : Refuse(reason);
    }

    private void NoteObstacle(ResourceClaim claim, bool onlyIfReserved = false)
    {
        var isUnused = claim.IsProtected() && claim.Status?.ReservedFor is null or [];
        if (claim.IsReservedFor(pod.Pod) || (isUnused && !onlyIfReserved))
        {
            Obstacles.Add(claim);
        }
    }

    // The diagnosis counts nodes by status object.
    private NodeDevices Refuse(string reason) =>
        _refusals.TryGetValue(reason, out var known)
            ? known
            : _refusals[reason] = new(SchedulingStatus.Unresolvable(DynamicResourcesPlugin.PluginName, reason), []);
}
