using System.Globalization;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Kubelet.Cgroups;
using Trireme.Kubelet.Checkpoints;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Devices.Claims;
using Trireme.Kubelet.Status;

namespace Trireme.Kubelet.Admission;

/// <summary>
/// Whether this node takes a pod. Usually the scheduler has seen to that; but whoever writes <c>spec.nodeName</c> himself passes it by, and two schedulers may not know of
/// each other.
/// </summary>
/// <remarks>
/// Each pod is judged once, in the order in which they are started, and stays as judged. One that ran here before this process did is never refused: a restarted kubelet ends
/// no pod. Static pods are the machine's owner's word: they count, and are refused only for want of room or ports. Reasons and messages are upstream's.
/// </remarks>
/// <param name="initial">The node as it registers itself: what is known of it without an API.</param>
/// <param name="allocatable">What pods may use of the node together.</param>
/// <param name="sysctls">Which kernel settings pods may have.</param>
/// <param name="appArmor">Whether pods can have profiles.</param>
/// <param name="client">The API, asked when what is known of the node speaks against a pod: labels may be younger than that.</param>
/// <param name="statuses">Tells which pods have ended.</param>
/// <param name="allocations">Gets what each pod is given.</param>
internal sealed class PodAdmission(
    Node initial, IReadOnlyDictionary<string, Quantity> allocatable, Sysctls sysctls, AppArmor appArmor, IApiClient client, StatusManager statuses, Allocations allocations)
{
    private static readonly string[] s_resizable = [ResourceName.Memory, ResourceName.Cpu];

    // Guards the judgements and that no two pods are given the same room.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, WaitingReason?> _judged = new(StringComparer.Ordinal);

    /// <summary>The pods that shall run here, newest versions.</summary>
    public Func<IReadOnlyList<Pod>> Pods { get; set; } = () => [];

    /// <summary>What pods may use by now: a reservation takes effect gradually.</summary>
    public Func<IReadOnlyDictionary<string, Quantity>>? CurrentAllocatable { get; init; }

    private IReadOnlyDictionary<string, Quantity> Allocatable => CurrentAllocatable?.Invoke() ?? allocatable;

    /// <summary>The node as last seen in the API; null when it was not.</summary>
    public Func<Node?> Node { get; set; } = () => null;

    /// <summary>Why the node takes no such pod for the time being; null when it does.</summary>
    public Func<Pod, WaitingReason?> Hindrance { get; set; } = _ => null;

    /// <summary>Ends a pod that makes room for a critical one.</summary>
    public Action<Pod, WaitingReason> Preempt { get; set; } = (_, _) => { };

    /// <summary>Why the node does not take the pod; null when it does.</summary>
    /// <param name="pod">The pod.</param>
    /// <param name="runsAlready">Whether it has something at the runtime.</param>
    /// <param name="cancellationToken">Ends waiting for the API.</param>
    /// <exception cref="ApiUnavailableException">The API must be asked and does not answer: nothing is decided.</exception>
    public async Task<WaitingReason?> JudgeAsync(Pod pod, bool runsAlready, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_judged.TryGetValue(pod.Uid(), out var before))
            {
                return before;
            }
        }

        var known = runsAlready || HasStarted(pod);
        var refusal = known ? null : Hindrance(pod) ?? OfPod(pod) ?? (pod.IsStatic() ? null : await OfNodeAsync(pod, cancellationToken));
        var given = allocations.Of(pod);
        lock (_lock)
        {
            refusal = known ? null : refusal ?? OfRoomLocked(given);
            if (refusal is null)
            {
                allocations.Set(given);
            }

            return _judged[pod.Uid()] = refusal;
        }
    }

    /// <summary>Gives a pod that was taken the resources that it wishes now (KEP-1287).</summary>
    /// <returns>Null when it has them. Else why not: reason Infeasible when the node is too small for it, Deferred when others have the room.</returns>
    public WaitingReason? Resize(Pod pod)
    {
        lock (_lock)
        {
            var given = allocations.Of(pod);
            List<string> growing = [.. s_resizable.Where(r => Requested(pod, r) > Requested(given, r))];
            foreach (var resource in growing)
            {
                if (Allocatable.TryGetValue(resource, out var all) && Requested(pod, resource) is var asked && asked > all.Value)
                {
                    return new WaitingReason(
                        PodResizeStatus.Infeasible, $"Node didn't have enough capacity: {resource}, requested: {Text(resource, asked)}, capacity: {Text(resource, all.Value)}");
                }
            }

            var others = Pods().Where(p => p.Uid() != pod.Uid() && CountsLocked(p)).ToList();
            if (Shortage(pod, others, growing) is { } shortage)
            {
                return shortage with { Reason = PodResizeStatus.Deferred };
            }

            allocations.Set(pod);
            return null;
        }
    }

    /// <summary>The judgement of before: null when the pod was taken, or not judged.</summary>
    public WaitingReason? RefusalOf(string uid)
    {
        lock (_lock)
        {
            return _judged.GetValueOrDefault(uid);
        }
    }

    public void Forget(string uid)
    {
        lock (_lock)
        {
            _judged.Remove(uid);
            allocations.Forget(uid);
        }
    }

    /// <summary>Only the kubelet sets it, of pods that it took.</summary>
    private static bool HasStarted(Pod pod) => pod.Status?.StartTime is not null;

    private WaitingReason? OfPod(Pod pod) => pod.Spec?.Os?.Name is { Length: > 0 } and not "linux"
        ? new WaitingReason("PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS")
        : sysctls.Refuse(pod) ?? appArmor.Refuse(pod);

    /// <summary>What labels and taints say. Somebody may have changed them a moment ago, for this very pod: the API has the last word.</summary>
    private async Task<WaitingReason?> OfNodeAsync(Pod pod, CancellationToken cancellationToken) =>
        Node() is { } seen && OfNode(pod, seen) is null
            ? null
            : OfNode(pod, await client.FindAsync<Node>(null, initial.Metadata.Name!, cancellationToken) ?? initial);

    private static WaitingReason? OfNode(Pod pod, Node node)
    {
        var taints = node.Spec?.Taints ?? [];
        var tolerations = new Tolerations(pod.Spec?.Tolerations);
        return !new NodeSelection(pod.Spec).Matches(node.Metadata.Name!, node.Metadata.Labels)
                ? Predicate("NodeAffinity", "node(s) didn't match Pod's node affinity/selector")
            : taints.Exists(t => (t.Effect == TaintEffect.NoExecute || IsControlPlane(t)) && !tolerations.Tolerate(t))
                ? Predicate("TaintToleration", "node(s) had taints that the pod didn't tolerate")
            : null;
    }

    /// <summary>The taint of servers that take no pods (<c>--schedulable=false</c>). Upstream's kubelet leaves it to the scheduler, which <c>nodeName</c> passes by.</summary>
    private static bool IsControlPlane(Taint taint) => taint is { Key: WellKnownLabels.ControlPlane, Effect: TaintEffect.NoSchedule };

    private static WaitingReason Predicate(string name, string reason) => new(name, $"Predicate {name} failed: {reason}");

    /// <summary>Ports and resources. A critical pod that finds no room gets that of others.</summary>
    private WaitingReason? OfRoomLocked(Pod pod)
    {
        var others = Pods().Where(p => p.Uid() != pod.Uid() && CountsLocked(p)).ToList();
        var ports = HostPort.Of(pod);
        if (ports.Length > 0 && others.SelectMany(HostPort.Of).Any(taken => Array.Exists(ports, taken.ConflictsWith)))
        {
            return Predicate("NodePorts", "node(s) didn't have free ports for the requested pod ports");
        }

        var resources = allocatable.Keys.Union(PodResources.RequestedNames(pod.Spec)).Where(r => !ClaimReferences.Provide(pod, r)).ToList();
        var shortage = Shortage(pod, others, resources);
        if (shortage is null || !pod.IsCritical())
        {
            return shortage;
        }

        // Of the others the most important ones stay, as far as there is room.
        var left = others.Where(p => p.IsCritical()).ToList();
        if (Shortage(pod, left, resources) is { } hopeless)
        {
            return hopeless;
        }

        foreach (var other in others.Where(p => !p.IsCritical()).OrderByDescending(p => p.Spec?.Priority ?? 0))
        {
            left.Add(other);
            if (Shortage(pod, left, resources) is not null)
            {
                left.Remove(other);
                var reason = new WaitingReason("Preempting", "Preempted in order to admit critical pod") { IsDisruption = true };
                _judged[other.Uid()] = reason;
                Preempt(other, reason);
            }
        }

        return null;
    }

    /// <summary>Whether a pod takes room: it was taken, and neither we nor anybody else has shown its end, by which the scheduler goes too.</summary>
    private bool CountsLocked(Pod pod) =>
        !pod.IsTerminal()
        && statuses.Get(pod.Uid())?.Phase is not (PodPhase.Failed or PodPhase.Succeeded)
        && (_judged.TryGetValue(pod.Uid(), out var refusal) ? refusal is null : HasStarted(pod));

    /// <summary>The first resource of which the node has too little. Those that it does not know are the business of others.</summary>
    private WaitingReason? Shortage(Pod pod, List<Pod> others, IEnumerable<string> resources)
    {
        var current = Allocatable;
        foreach (var resource in resources.Where(r => current.ContainsKey(r) || HugePageSize.IsResource(r)))
        {
            var capacity = current.GetValueOrDefault(resource, "0").Value;
            var (asked, used) = resource == ResourceName.Pods
                ? (1, others.Count)
                : (Requested(pod, resource), others.Sum(p => Requested(allocations.Of(p), resource)));
            if (asked > 0 && asked + used > capacity)
            {
                return new WaitingReason(
                    "OutOf" + resource,
                    $"Node didn't have enough resource: {resource}, requested: {Text(resource, asked)}, used: {Text(resource, used)}, capacity: {Text(resource, capacity)}");
            }
        }

        return null;
    }

    /// <summary>By its spec alone: what its status shows may be over.</summary>
    private static decimal Requested(Pod pod, string resource) => PodResources.Requested(pod.Spec, resource);

    private static string Text(string resource, decimal amount) => (amount * (resource == ResourceName.Cpu ? 1000 : 1)).ToString("0", CultureInfo.InvariantCulture);
}
